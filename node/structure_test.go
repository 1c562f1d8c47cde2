package node_test

import (
	"go/types"
	"path"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/structure"
)

const maxMethods = 40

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
		"peerWatches", "pacer", "repeatFilter", "socketProgress", "heldMessages", "connectionWatch", "recheckNotifier",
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
			if n := pkg.Methods(name); n > maxMethods {
				t.Errorf("%s.%s has %d methods, want at most %d: divide it by job", pkg.Path(), name, n, maxMethods)
			} else if n > maxMethods*3/4 {
				t.Logf("%s.%s has %d methods", pkg.Path(), name, n)
			}
		}
		if names := parts[path.Base(pkg.Path())]; names != nil {
			pkg.CheckParts(t, names...)
		}
	}
}
