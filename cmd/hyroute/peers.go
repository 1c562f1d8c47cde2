package main

import (
	"context"

	"github.com/hyroute/hyroute/host"
)

// A peerWatch tells the user when a direct connection fails, to explain why messages stay on the relay.
type peerWatch struct {
	report func(format string, arguments ...any)
	last   string // the last failure reported; retries and other peers often repeat it
}

func (w *peerWatch) event(e host.PeerChanged) {
	switch {
	case e.Status == "live":
		w.last = ""
	case e.Failure == nil, e.Failure.Cause == "refused": // a peer without WebRTC is not an error
	case e.Failure.Text != w.last:
		w.last = e.Failure.Text
		w.report("the direct connection to %s failed, so messages use the relay: %s", e.Peer, e.Failure.Text)
	}
}

func usesTURN(r *host.Runtime, peer string) bool {
	explanation, _ := r.Explain(context.Background(), peer) // Explain fails only if r is closed
	return explanation.TURN
}
