package host

import (
	"context"
	"encoding/json"

	"github.com/hyroute/hyroute/p2p"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
)

// An Explanation is the route that a message would take now, and the reason for it.
type Explanation struct {
	By      string         `json:"by"`             // local, session, node (to a client without sessions) or none
	Path    Path           `json:"path,omitempty"` // empty if no path is open yet
	Peer    string         `json:"peer,omitempty"` // runtime URL
	Reason  string         `json:"reason,omitempty"`
	Cause   string         `json:"cause,omitempty"` // details of Reason, if any
	Steps   Steps          `json:"steps,omitempty"`
	Earlier []Decision     `json:"earlier,omitempty"` // for this address, of the core's last 256; oldest first
	Warning string         `json:"warning,omitempty"` // about a setup that limits direct connections
	TURN    bool           `json:"turn,omitempty"`    // the direct path passes through a TURN server
	Failure *DirectFailure `json:"failure,omitempty"` // of the last attempt to connect directly to Peer
}

// DirectFailure says why a direct connection could not be made, and whether a TURN server would help.
type DirectFailure = p2p.Failure

const noSTUN = "no STUN server is set, so direct connections work only within one network"

// Steps are the numbers of the routing steps that a decision took (docs/designs.md).
type Steps []uint8

// MarshalJSON encodes the steps as an array of numbers instead of base64.
func (s Steps) MarshalJSON() ([]byte, error) {
	numbers := make([]int, len(s))
	for i, n := range s {
		numbers[i] = int(n)
	}
	return json.Marshal(numbers)
}

// Explain returns the route that a message from the runtime's own address would take now. It sends nothing. If the
// route depends on a node to which the runtime is still connecting, Explain waits for the outcome of that attempt.
func (r *Runtime) Explain(ctx context.Context, to string) (Explanation, error) {
	a, err := r.address(to)
	if err != nil {
		return Explanation{}, &Error{Code: BadAddress, To: to, Err: err}
	}
	for {
		changed := r.links.changed()
		var explanation Explanation
		var connecting bool
		q := explainQuery(r.own.at(), a, &explanation)
		answered := q.answer
		q.answer = func(l *loop, effect engine.Effect) bool {
			connecting = awaitsNode(l, a, effect.(*engine.Explained), isClosed(changed))
			return answered(l, effect)
		}
		if err := r.query(ctx, q); err != nil {
			return Explanation{}, err
		}
		if !connecting {
			return explanation, nil
		}
		select {
		case <-changed:
		case <-r.done:
			return Explanation{}, &Error{Code: Closed, To: to}
		case <-ctx.Done():
			return explanation, nil
		}
	}
}

// awaitsNode reports whether an explanation lacks a route only because an attempt to connect is still in progress.
// linkChanged means that such an attempt may have ended since the question, which the core has then learnt too late.
func awaitsNode(l *loop, to address.Address, e *engine.Explained, linkChanged bool) bool {
	domain := l.guess.correct(to).Domain()
	if l.guess.undecided(l.runtime, to) {
		domain = l.runtime.domain
	} else if e.Reason != string(NoMessageNode) {
		return false
	}
	return linkChanged || l.runtime.links.get(domain) == linkState{}
}

// explainQuery returns a query for a route. The query writes the core's answer to explanation, and adds what only the
// host knows. Explain uses it, and so does the check of a blocked call.
func explainQuery(from, to address.Address, explanation *Explanation) *query {
	ask := func(l *loop, job uint64) {
		// The addresses may have a domain that was guessed while the node was down. The answer's handler uses them too.
		from = l.guess.correct(from)
		to = l.guess.correct(to)
		l.tell(&engine.ExplanationAsked{Job: job, From: from, To: to})
	}
	return newQuery(ask, func(l *loop, effect engine.Effect) bool {
		e := effect.(*engine.Explained)
		*explanation = Explanation{
			By: e.By, Path: Path(e.Path), Peer: e.Peer.String(), Reason: e.Reason, Steps: e.Steps,
			Earlier: l.queries.decisionsTo(to),
		}
		if cause := l.runtime.cause(Code(e.Reason), to); cause != nil {
			explanation.Cause = cause.Error()
		}
		l.transports.explain(e, explanation)
		return true // the query is finished
	})
}
