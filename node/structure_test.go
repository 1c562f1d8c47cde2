package node_test

import (
	"path"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/structure"
)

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

func TestPartsOwnTheirFields(t *testing.T) {
	for _, pkg := range structure.Load(t, "./...") {
		if names := parts[path.Base(pkg.Path())]; names != nil {
			pkg.CheckParts(t, names...)
		}
	}
}
