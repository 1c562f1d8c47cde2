package host

import (
	"slices"
	"time"
)

// ackHoldTime is how long the acknowledgement of a request may wait for the response. It is below the time after which
// the core sends a frame of its own to say that the request has arrived.
const ackHoldTime = 18 * time.Millisecond

// maxHeldRequest is the size of the largest request whose acknowledgement waits. Larger ones would use up the window.
const maxHeldRequest = 16 << 10

// holdsAck reports whether the acknowledgement of m waits for its response. A node's clients pace their uploads by its
// acknowledgements.
func (e *Endpoint) holdsAck(m *Message) bool {
	if e.runtime.options.Internal.Node != nil {
		return false
	}
	return m.WantsReply() && !m.replied.Load() && len(m.content.Body) <= maxHeldRequest
}

// heldAcks keeps back the acknowledgements of requests whose listeners have begun, so that one frame carries both the
// acknowledgement and the response. The loop owns it.
type heldAcks struct {
	requests []heldAck // oldest first; some may have been acknowledged since
	timer    *time.Timer
	armed    bool
}

type heldAck struct {
	request *Message
	due     time.Time // zero until the end of the turn in which the listener began
}

// requestBegun is the input that acknowledges a request with its response, or else after ackHoldTime.
type requestBegun Message

func (in *requestBegun) apply(l *loop) { l.endpoints.holdAck((*Message)(in)) }

func (h *heldAcks) add(m *Message) {
	m.ackHeld = true
	h.requests = append(h.requests, heldAck{request: m})
}

// sendHeldAck acknowledges m if its acknowledgement is being kept back. It runs on the loop.
func (m *Message) sendHeldAck(l *loop) {
	if m.ackHeld {
		m.ackHeld = false
		(*ackMessage)(m).apply(l)
	}
}

// endTurn starts the wait of the new requests. One that was answered in the same turn needs neither clock nor timer.
func (h *heldAcks) endTurn(l *loop) {
	first := len(h.requests)
	for first > 0 && h.requests[first-1].due.IsZero() {
		first--
	}
	added := slices.DeleteFunc(h.requests[first:], func(a heldAck) bool { return !a.request.ackHeld })
	h.requests = h.requests[:first+len(added)]
	if len(added) == 0 {
		return
	}
	due := time.Now().Add(ackHoldTime)
	for i := range added {
		added[i].due = due
	}
	if !h.armed {
		h.arm(l, ackHoldTime)
	}
}

func (h *heldAcks) arm(l *loop, delay time.Duration) {
	h.armed = true
	if h.timer != nil {
		h.timer.Reset(delay)
		return
	}
	inbox := l.runtime.inbox
	h.timer = time.AfterFunc(delay, func() { inbox.put(task(h.sendDue)) })
}

// sendDue sends the acknowledgements that have waited long enough, and sets the timer for the next one.
func (h *heldAcks) sendDue(l *loop) {
	h.armed = false
	now := time.Now()
	sent := 0
	for _, a := range h.requests {
		if a.due.IsZero() {
			break
		}
		if a.request.ackHeld && a.due.After(now) {
			h.arm(l, a.due.Sub(now))
			break
		}
		a.request.sendHeldAck(l)
		sent++
	}
	h.requests = slices.Delete(h.requests, 0, sent)
}

// sendAll sends all acknowledgements now.
func (h *heldAcks) sendAll(l *loop) {
	for _, a := range h.requests {
		a.request.sendHeldAck(l)
	}
	h.requests = nil
}
