package node_test

import (
	"cmp"
	"go/types"
	"path"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/structure"
)

const maxMethods = 40

// higherLimits are for the types whose methods all work on the same state. A second type that only points to the first
// would pass the count, and divide nothing.
var higherLimits = map[string]int{
	"httpapi.Service":   45,
	"native.request":    45,
	"native.directSend": 46, // it embeds a request
	"roomlog.Store":     50,
	"rooms.Service":     55,
	"server.Server":     46,
}

// parts lists, by package, the types whose fields only their own methods and constructor may use.
var parts = map[string][]string{
	"broker": {
		"addressTable", "queueTable", "bindingIndex", "retainedIndex", "diskSpace", "pageReader", "queueBindings",
		"capacity", "billing", "backlog", "schedule", "expiry", "pager", "loader", "consumerSet", "browserSet",
		"dispatcher", "unacked", "failedMessages",
	},
	"node": {
		"tasks", "socketTable", "routeTable", "allocationTable", "wakeups", "catalogue", "directory",
		"forwarder", "socket", "sendBuffer", "relay", "router", "requests", "backlog", "sessionControl", "settings",
		"peerWatches", "pacer", "socketProgress", "heldMessages", "connectionWatch", "recheckNotifier",
		"admission", "lagMeter", "liveness",
	},
	"registry": {"expiry"},
}

// The limit on a file's length does not notice a type whose methods are spread over many files.
func TestTypesAreSmallAndPartsOwnTheirFields(t *testing.T) {
	for _, pkg := range structure.Load(t, "./...") {
		for _, name := range pkg.Scope().Names() {
			if _, ok := pkg.Scope().Lookup(name).(*types.TypeName); !ok {
				continue
			}
			limit := cmp.Or(higherLimits[pkg.Name()+"."+name], maxMethods)
			if n := pkg.Methods(name); n > limit {
				t.Errorf("%s.%s has %d methods, want at most %d: divide its state", pkg.Path(), name, n, limit)
			} else if n > limit*3/4 {
				t.Logf("%s.%s has %d methods", pkg.Path(), name, n)
			}
		}
		if names := parts[path.Base(pkg.Path())]; names != nil {
			pkg.CheckParts(t, names...)
		}
	}
}
