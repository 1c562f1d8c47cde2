package session

import "github.com/hyroute/hyroute/runtime/frame"

// ackTimer decides when the peer gets an acknowledgement, if no other frame carries one sooner (session.md 4.4).
type ackTimer struct {
	at     uint64 // when an acknowledgement is due; 0: none
	chunks int    // chunks received since the last acknowledgement
	bytes  int    // payload bytes of those chunks
	sentAt uint64 // when a frame was last sent on a path in use
	asked  uint64 // with ACK-NOW, the peer has asked for an acknowledgement as soon as done reaches this number
	lazy   lazyRun
}

func (a *ackTimer) dueAt(at uint64) { a.at = at }

// dueBy schedules an acknowledgement for time at, unless one is due earlier.
func (a *ackTimer) dueBy(at uint64) {
	if a.at == 0 || at < a.at {
		a.at = at
	}
}

// early reports whether enough has arrived since the last acknowledgement to send the next one early.
func (a *ackTimer) early(v *env) bool {
	return a.chunks >= v.numbers.AckChunks || a.bytes >= v.numbers.AckBytes
}

// noteFlags records how soon the peer wants the chunks of a frame acknowledged.
func (a *ackTimer) noteFlags(h *frame.Header) {
	a.lazy.note(h)
	if h.AckNow {
		a.asked = h.First + uint64(len(h.Chunks)) - 1
	}
}

func (a *ackTimer) chunkArrived(v *env, length int) {
	a.chunks++
	a.bytes += length
	delay := v.numbers.AckDelay
	if a.lazy != 0 {
		delay = max(delay, v.numbers.AckLater)
	}
	a.dueBy(v.now + delay)
}

// frameArrived follows the last chunk of a frame. pending means that some received messages are not done.
func (a *ackTimer) frameArrived(v *env, pending bool) {
	switch {
	case !a.early(v):
	case pending:
		a.dueBy(v.now + v.numbers.AckTaking) // wait briefly for the listeners, so that one frame carries seen and done
	default:
		a.dueBy(v.now)
	}
}

// doneAdvanced answers at once if the sender waits for a single message. In a burst, it spaces acknowledgements out.
func (a *ackTimer) doneAdvanced(v *env, before, after uint64, pending bool) {
	switch {
	case !pending && a.early(v), before < a.asked && a.asked <= after:
		a.dueBy(v.now)
	case a.lazy.coversAfter(before):
		a.dueBy(v.now + v.numbers.AckLater)
	case a.chunks > 1:
		a.dueBy(max(v.now, a.sentAt+v.numbers.AckStream))
	default:
		a.dueBy(max(v.now, a.sentAt+v.numbers.AckPause))
	}
}

// sent records a frame on a path in use. Every frame is an acknowledgement.
func (a *ackTimer) sent(now uint64) {
	a.at = 0
	a.chunks = 0
	a.bytes = 0
	a.sentAt = now
}
