package session

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// flow is a pair of sender and receiver addresses.
type flow struct{ from, to address.Address }

// flowTable assigns indexes to the flows of the send stream. When all indexes are in use, it reuses that of the least
// recently used flow.
type flowTable struct {
	index map[flow]uint64
	byUse []flow   // least recently used first
	stale []uint64 // indexes that forget has freed
	last  flow     // cache: the flow last found or defined
	at    uint64   // the index of last

	changes snapshot.Sublist // of byUse
}

func (f *flowTable) reset() { *f = flowTable{index: map[flow]uint64{}} }

// find returns the index of a defined flow, and marks the flow as recently used.
func (f *flowTable) find(x flow) (uint64, bool) {
	if x == f.last {
		return f.at, true
	}
	i, ok := f.index[x]
	if ok && f.byUse[len(f.byUse)-1] != x {
		f.unlist(x)
		f.byUse = append(f.byUse, x)
	}
	if ok {
		f.last = x
		f.at = i
	}
	return i, ok
}

// define gives a flow an index.
func (f *flowTable) define(x flow, limit int) uint64 {
	i := uint64(len(f.byUse))
	switch {
	case len(f.stale) > 0:
		i = f.stale[0]
		f.stale = f.stale[1:]
	case len(f.byUse) >= limit:
		i = f.index[f.byUse[0]]
		delete(f.index, f.byUse[0])
		f.changes.Remove(0, 1)
		f.byUse = f.byUse[1:]
	}
	f.index[x] = i
	f.byUse = append(f.byUse, x)
	f.last = x
	f.at = i
	return i
}

// forget removes a flow, so that its next message sends a new DEF chunk.
func (f *flowTable) forget(x flow) {
	f.last = flow{}
	if _, ok := f.index[x]; ok {
		f.stale = append(f.stale, f.index[x])
		delete(f.index, x)
		f.unlist(x)
	}
}

// unlist removes a flow from byUse.
func (f *flowTable) unlist(x flow) {
	for at, y := range f.byUse {
		if x == y {
			f.changes.Remove(at, at+1)
			f.byUse = append(f.byUse[:at], f.byUse[at+1:]...)
			return
		}
	}
}

// incomingFlows holds the flows that the peer has defined.
type incomingFlows struct {
	byIndex []inflow
	undo    []flowUndo // for the definitions above done

	changes, undoChanges snapshot.Sublist
}

// inflow is a flow of the peer's stream. After a refusal with RefuseMoved, the flow refuses all messages until the peer
// defines it again. The new DEF follows every message that the peer sent before it learned of the move, so no message
// overtakes a refused one.
type inflow struct {
	flow
	defined bool
	moved   bool
}

// flowUndo is an undo record for a DEF chunk above done. before is what the flow's index meant until that chunk.
type flowUndo struct {
	number, flow uint64
	before       inflow
}

func (f *incomingFlows) define(n uint64, ch *frame.Chunk, most int) {
	from, err1 := address.Parse(ch.From)
	to, err2 := address.Parse(ch.To)
	if ch.Flow >= uint64(most) {
		return
	}
	for uint64(len(f.byIndex)) <= ch.Flow {
		f.byIndex = append(f.byIndex, inflow{})
	}
	f.undo = append(f.undo, flowUndo{n, ch.Flow, f.byIndex[ch.Flow]})
	f.changes.Mark(int(ch.Flow))
	f.byIndex[ch.Flow] = inflow{flow: flow{from, to}, defined: err1 == nil && err2 == nil}
}

// get returns the flow with that index, or an undefined flow if there is none.
func (f *incomingFlows) get(index uint64) *inflow {
	if index < uint64(len(f.byIndex)) {
		return &f.byIndex[index]
	}
	return &inflow{}
}

// markMoved marks as moved the flow that index stood for at chunk n. The index may have been redefined since.
func (f *incomingFlows) markMoved(index, n uint64) {
	in := f.get(index)
	f.changes.MarkAll()
	for i := range f.undo {
		if d := &f.undo[i]; d.flow == index && d.number > n {
			d.before.moved = true
			f.undoChanges.Mark(i)
			if d.before.flow != in.flow {
				return
			}
			break
		}
	}
	in.moved = true
}

// rollBack undoes the definitions above done.
func (f *incomingFlows) rollBack(done uint64) {
	for i := len(f.undo) - 1; i >= 0 && f.undo[i].number > done; i-- {
		f.byIndex[f.undo[i].flow] = f.undo[i].before
	}
	f.changes.MarkAll()
	f.undo = nil
	f.undoChanges = snapshot.Sublist{}
}

// trim drops the undo records up to done, which no restore needs.
func (f *incomingFlows) trim(done uint64) {
	n := 0
	for n < len(f.undo) && f.undo[n].number <= done {
		n++
	}
	f.undoChanges.Remove(0, n)
	f.undo = f.undo[n:]
}

// compact bounds the undo log while done does not advance. A restore goes back to the start of a pending
// message, so it needs only the first definition of each flow after each pending message.
func (f *incomingFlows) compact(pending []pendingReceipt, flows int) {
	if len(f.undo) <= 2*flows {
		return
	}
	kept := f.undo[:0]
	before := 0
	keptAfter := make([]int, len(f.byIndex))
	for _, d := range f.undo {
		for before < len(pending) && pending[before].end < d.number {
			before++
		}
		if keptAfter[d.flow] != before {
			keptAfter[d.flow] = before
			kept = append(kept, d)
		} else {
			f.undoChanges.Remove(len(kept), len(kept)+1)
		}
	}
	f.undo = kept
}
