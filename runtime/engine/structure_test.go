package engine

import (
	"go/types"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/structure"
)

// parts groups each table with its entry types. Types in one row may use each other's fields. The fields of any other
// type are private to its own methods.
var parts = [][]string{
	{"outbox", "message"},
	{"flightTable", "flight"},
	{"routeLog", "loggedRoute", "flow"},
	{"lookupTable", "lookup", "queryWindow"},
	{"senderTable", "claim"},
	{"quota", "quotaKey", "usage"},
	{"registrar", "registration", "deregistration"},
	{"nodeTable", "nodeConn", "unsubscriptions", "unsubscription"},
	{"watchList", "watch"},
	{"peerTable", "peerConn", "peerBacklog", "heldOffer"},
	{"deliveries", "delivery"},
	{"policyGate", "prompt"},
}

// mayUseFields reports whether user, a receiver type or a function, may use the unexported fields of owner.
func mayUseFields(user, owner string) bool {
	switch {
	case user == owner, user == "assemble":
		return true
	case owner == "env", owner == "timer", owner == "envelope": // embedded building blocks
		return true
	case owner == "Engine":
		return user == "New"
	case owner == "message" && (user == "router" || user == "flightTable"): // the stages of the send path
		return true
	}
	return slices.ContainsFunc(parts, func(p []string) bool {
		return slices.Contains(p, user) && slices.Contains(p, owner)
	})
}

func TestStructure(t *testing.T) {
	pkg := structure.Load(t, ".")[0]
	owners := map[types.Object]string{}
	for _, name := range pkg.Scope().Names() {
		object, isType := pkg.Scope().Lookup(name).(*types.TypeName)
		if !isType {
			continue
		}
		if s, ok := object.Type().Underlying().(*types.Struct); ok {
			for field := range s.Fields() {
				if !field.Exported() {
					owners[field] = name
				}
			}
		}
	}
	pkg.CheckFields(t, owners, mayUseFields)
}
