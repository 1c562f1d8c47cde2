package broker

import (
	"math"

	"github.com/hyroute/hyroute/internal/positions"
)

// A Progress says which messages of a history somebody does not need: those up to After, and the Handled ones.
type Progress struct {
	After   uint64
	Handled positions.Ranges
}

func progressOf(done *positions.Set) Progress { return Progress{done.Through(), done.RangesFrom(0)} }

func (p Progress) set() positions.Set { return positions.SetOf(p.After, p.Handled) }

// needs is the messages that some holds and pins keep: all after a position, and the earlier ones in gaps. A gap is
// a message that later ones have overtaken, such as one that is delayed or waits for its retry.
type needs struct {
	after uint64
	gaps  positions.Set
}

// add counts somebody who needs no message up to a position, nor those of done up to limit.
func (n *needs) add(position uint64, done *positions.Set, limit uint64) {
	last := max(position, min(done.Last(), limit))
	n.after = min(n.after, last)
	n.gaps.AddAll(done.Missing(position+1, last))
}

// addHold needs the history's lock.
func (n *needs) addHold(hold *Hold) {
	c := hold.cursor
	if c == nil {
		n.add(hold.Position(), &hold.done, math.MaxUint64)
		return
	}
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	n.add(hold.Position(), &c.settled, min(c.untold, c.unsent)-1)
}

func (n *needs) addPin(p *pin) { n.add(p.done.Through(), &p.done, math.MaxUint64) }

func (n *needs) has(position uint64) bool { return position > n.after || n.gaps.Has(position) }

// unneeded returns all other positions.
func (n *needs) unneeded() (done positions.Set) {
	for from, to := range n.gaps.Missing(1, n.after) {
		done.Add(from, to)
	}
	return done
}

// Progress returns which messages the hold does not keep.
func (hold *Hold) Progress() Progress {
	h := hold.history
	h.mu.Lock()
	defer h.mu.Unlock()
	n := needs{after: h.head}
	n.addHold(hold)
	return progressOf(new(n.unneeded()))
}
