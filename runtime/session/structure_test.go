package session

import (
	"go/types"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/structure"
)

// tableParts may reach all peers and sessions. No other type may reach a table's part.
var tableParts = []string{
	"Table", "peerIndex", "sessionIndex", "relayList", "channelIndex", "admission", "sweeper", "departureQueue",
	"flusher",
}

func namedTypes(pkg structure.Package) (all []*types.Named) {
	for _, name := range pkg.Scope().Names() {
		if object, isType := pkg.Scope().Lookup(name).(*types.TypeName); isType {
			all = append(all, object.Type().(*types.Named))
		}
	}
	return all
}

func TestPartsOwnTheirFields(t *testing.T) {
	pkg := structure.Load(t, ".")[0]
	pkg.CheckAssignments(t, "handshake", "sendHalf", "receiveHalf", "transmitter", "ackTimer", "incomingFlows")
	pkg.CheckAssignments(t, "relayPath", "channelPath")
	pkg.CheckAssignments(t, tableParts[1:]...)
}

// tablePartIn returns the name of a table's part that typ is made of, or "".
func tablePartIn(typ types.Type) string {
	var inner []types.Type
	switch x := typ.(type) {
	case *types.Named:
		if slices.Contains(tableParts, x.Obj().Name()) {
			return x.Obj().Name()
		}
		inner = slices.Collect(x.TypeArgs().Types())
	case interface{ Elem() types.Type }:
		inner = append(inner, x.Elem())
	case *types.Struct:
		for field := range x.Fields() {
			inner = append(inner, field.Type())
		}
	case *types.Tuple:
		for variable := range x.Variables() {
			inner = append(inner, variable.Type())
		}
	case *types.Signature:
		inner = append(inner, x.Params(), x.Results())
	}
	for _, each := range inner {
		if name := tablePartIn(each); name != "" {
			return name
		}
	}
	return ""
}

func TestOnlyTheTableReachesItsParts(t *testing.T) {
	pkg := structure.Load(t, ".")[0]
	check := func(user string, typ types.Type) {
		if part := tablePartIn(typ); part != "" {
			t.Errorf("%s takes or holds a %s; give it an env", user, part)
		}
	}
	for _, typ := range namedTypes(pkg) {
		name := typ.Obj().Name()
		if slices.Contains(tableParts, name) {
			continue
		}
		check(name, typ.Underlying())
		for method := range typ.Methods() {
			check(name+"."+method.Name(), method.Type())
		}
	}
	for _, name := range pkg.Scope().Names() {
		object := pkg.Scope().Lookup(name)
		if _, isType := object.(*types.TypeName); !isType && name != "New" {
			check(name, object.Type())
		}
	}
}

// The queues in an env hold other peers, sessions and messages. Anyone may add to them, but only the table may look in.
func TestOnlyTheTableReadsTheQueuesOfAnEnv(t *testing.T) {
	pkg := structure.Load(t, ".")[0]
	open := map[string][]string{
		"workList":      {"touch", "touchSession", "schedule", "park"},
		"deadlineQueue": {"add"},
		"windowPool":    {"demand", "grownWith"},
	}
	owners := map[types.Object]string{}
	for name, methods := range open {
		for field := range pkg.Struct(name).Fields() {
			owners[field] = name
		}
		for method := range pkg.Scope().Lookup(name).Type().(*types.Named).Methods() {
			if !slices.Contains(methods, method.Name()) {
				owners[method] = name
			}
		}
	}
	pkg.CheckFields(t, owners, func(user, owner string) bool {
		return user == owner || user == "New" || slices.Contains(tableParts, user)
	})
}
