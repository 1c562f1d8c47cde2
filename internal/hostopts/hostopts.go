// Package hostopts has the options of package host that only the node and the command use. Those of a message are in
// package delivery.
package hostopts

import (
	"time"

	"github.com/hyroute/hyroute/internal/icecheck"
	"github.com/hyroute/hyroute/internal/serving"
)

// Connect is the type of host.Options.Internal.
type Connect struct {
	// Node makes the runtime part of a node, which it must dial within the process.
	Node *serving.Hooks
	// FirstDial limits the first attempt to connect. 0 means no limit.
	FirstDial time.Duration
	// ReceiveICE is called with each list of servers from the node. It must not block.
	ReceiveICE func([]icecheck.Server)
}

// Access is the type of the field Internal in host.JoinOptions and host.ConsumeOptions.
type Access struct {
	// Observe asks for a membership that is read-only whatever the user's permissions, or for a subscription that
	// publishers do not notice.
	Observe bool
}
