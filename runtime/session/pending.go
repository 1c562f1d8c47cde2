package session

import "github.com/hyroute/hyroute/runtime/internal/order"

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

// awaited reports whether a listener has a message.
func (in *receiveHalf) awaited() bool {
	for _, receipt := range in.pending.list() {
		if receipt.state == handed {
			return true
		}
	}
	return false
}

// restorePending restores the entry of a message that an earlier run had already taken or refused.
func (in *receiveHalf) restorePending(v *env, entry pendingReceipt) {
	if entry.code == RefuseMoved {
		in.flows.markMoved(entry.flow, entry.begin)
	}
	in.pending.add(entry)
	in.pendingCost += entry.cost
	in.releaseSeenRefusals(v)
}

// markTaken marks messages as taken. It is fastest in the usual case that the receipts are in stream order.
func (in *receiveHalf) markTaken(v *env, receipts []Receipt) {
	list := in.pending.list()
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
	in.settlePending(v, changed)
}

// takeAll counts everything that was received as taken, so that done shows the peer how far this side has got.
func (in *receiveHalf) takeAll(v *env) {
	if end := in.handledEnd(); end > in.rseen {
		in.dropOpen(v)
		in.dropBuffer(v)
		in.rseen = end
		in.restoredPending.set(nil)
	}
	list := in.pending.list()
	for i := range list {
		list[i].state = taken
	}
	in.settlePending(v, len(list))
}

// settlePending removes the taken messages among the first n entries of pending. Those at the front advance done, and
// those behind a pending entry are acknowledged by a TAKEN chunk.
func (in *receiveHalf) settlePending(v *env, n int) {
	kept := 0
	list := in.pending.list()
	done := in.done()
	for i := range list[:n] {
		if list[i].state != taken {
			if kept != i {
				list[kept] = list[i]
			}
			kept++
			continue
		}
		in.pending.changes.Remove(kept, kept+1)
		in.pendingCost -= list[i].cost
		if kept > 0 {
			in.takenEnd = max(in.takenEnd, list[i].end)
			in.reportBehind(kept - 1)
		}
	}
	in.pending.closeGap(kept, n)
	if kept > 0 && kept < n {
		in.flows.trim(in.done())
		in.flows.compact(in.pending.list(), v.numbers.Flows)
	}
	if after := in.done(); after != done {
		in.ack.doneAdvanced(v, done, after, in.pending.len() > 0)
	}
}
