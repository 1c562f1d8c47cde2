package session

import (
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/order"
)

// pendingReceipt is a received message that keeps done from advancing. Either no listener has taken the message yet, or
// it was refused and its sender has not seen the refusal.
type pendingReceipt struct {
	begin, end uint64
	cost       int
	flow       uint64
	state      receiptState
	code       uint8
	refusalAt  uint64 // number of the REFUSE chunk in the send stream; 0: not numbered yet
	again      bool   // a listener of an earlier run got the message too
	report     bool   // a TAKEN is due for the numbers between this entry and the next
}

type receiptState uint8

const (
	handed   receiptState = iota // handed to the owner, which has not answered yet
	refusing                     // refused, but the peer has not seen the REFUSE chunk
	taken                        // finished, so done may pass it
)

// restorePending restores the entry of a message that an earlier run had already taken or refused.
func (s *Session) restorePending(t *Table, entry pendingReceipt) {
	if entry.code == RefuseMoved {
		s.markMoved(entry.flow, entry.begin)
	}
	s.pending.add(entry)
	s.pendingCost += entry.cost
	s.releaseSeenRefusals(t)
}

// markTaken marks messages as taken. It is fastest in the usual case that the receipts are in stream order.
func (s *Session) markTaken(t *Table, receipts []Receipt) {
	list := s.pending.list()
	next := 0
	changed := 0
	for i := range receipts {
		end := receipts[i].End
		if next == len(list) || list[next].end != end {
			next = order.Search(len(list), func(i int) bool { return list[i].end >= end })
		}
		if next < len(list) && list[next].end == end && list[next].state == handed {
			list[next].state = taken
			next++
			changed = max(changed, next)
		}
	}
	s.settlePending(t, changed)
}

// takeAll counts everything that was received as taken, so that done shows the peer how far this side has got.
func (s *Session) takeAll(t *Table) {
	if end := s.handledEnd(); end > s.rseen {
		s.dropOpen(t)
		s.dropBuffer(t)
		s.rseen = end
		s.restoredPending = nil
	}
	list := s.pending.list()
	for i := range list {
		list[i].state = taken
	}
	s.settlePending(t, len(list))
}

// settlePending removes the taken messages among the first n entries of pending. Those at the front advance done, and
// those behind a pending entry are acknowledged by a TAKEN chunk.
func (s *Session) settlePending(t *Table, n int) {
	kept := 0
	list := s.pending.list()
	done := s.done()
	for i := range list[:n] {
		if list[i].state != taken {
			if kept != i {
				list[kept] = list[i]
			}
			kept++
			continue
		}
		s.pendingCost -= list[i].cost
		if kept > 0 {
			s.acks.takenEnd = max(s.acks.takenEnd, list[i].end)
			s.reportBehind(kept - 1)
		}
	}
	s.pending.cut(kept, n)
	if kept > 0 && kept < n {
		s.compactDefined(t.numbers.Flows)
	}
	if s.done() == done {
		return
	}
	// A sender that waits for a single message is answered at once. In a burst, acknowledgements are spaced out.
	switch {
	case s.pending.len() == 0 && s.ackEarly(t), done < s.ackNow.asked && s.ackNow.asked <= s.done():
		s.ackBy(t.now)
	case s.ackLater.received.coversAfter(done):
		s.ackBy(t.now + t.numbers.AckLater)
	case s.ackChunks > 1:
		s.ackBy(max(t.now, s.lastFrameAt+t.numbers.AckStream))
	default:
		s.ackBy(max(t.now, s.lastFrameAt+t.numbers.AckPause))
	}
}

func (s *Session) refuse(end uint64, code uint8) {
	list := s.pending.list()
	for i := range list {
		if o := &list[i]; o.end == end && o.state == handed {
			o.state = refusing
			o.code = code
			if code == RefuseMoved {
				s.markMoved(o.flow, o.begin)
			}
			s.controls = append(s.controls, s.refusal(o))
			return
		}
	}
}

func (s *Session) refusal(o *pendingReceipt) chunk {
	code := o.code
	if o.again {
		code |= refuseAgain
	}
	return chunk{flags: frame.Refuse, control: &controlFields{inc: s.rinc, end: o.end, code: code}}
}

func (s *Session) refusalNumbered(end, number uint64) {
	for _, list := range [][]pendingReceipt{s.pending.list(), s.restoredPending} {
		for i := range list {
			if o := &list[i]; o.end == end && o.state == refusing {
				o.refusalAt = number
			}
		}
	}
}

// releaseSeenRefusals advances done past the refused messages whose REFUSE chunk the peer has seen. Advancing earlier
// would report them as delivered.
func (s *Session) releaseSeenRefusals(t *Table) {
	list := s.pending.list()
	for i := range list {
		if o := &list[i]; o.state == refusing && o.refusalAt != 0 && o.refusalAt <= s.seen {
			o.state = taken
		}
	}
	s.settlePending(t, len(list))
}
