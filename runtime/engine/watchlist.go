package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// watchList holds the addresses to which lookups have subscribed at one node, oldest first.
type watchList struct {
	watches []*watch
	lastKey uint64
	changes snapshot.List
}

type watch struct {
	address address.Address
	key     uint64 // in records; 0 once the watch is removed
}

func (l *watchList) add(a address.Address) {
	l.lastKey++
	w := &watch{a, l.lastKey}
	l.watches = append(l.watches, w)
	l.changes.Mark(w.key, w)
}

// index returns the position of an address, or -1.
func (l *watchList) index(a address.Address) int {
	for i, w := range l.watches {
		if w.address == a {
			return i
		}
	}
	return -1
}

func (l *watchList) remove(a address.Address) (removed bool) {
	i := l.index(a)
	if i < 0 {
		return false
	}
	w := l.watches[i]
	l.changes.Mark(w.key, w)
	w.key = 0
	l.watches = append(l.watches[:i], l.watches[i+1:]...)
	return true
}

func (l *watchList) addresses() []address.Address {
	all := make([]address.Address, len(l.watches))
	for i, w := range l.watches {
		all[i] = w.address
	}
	return all
}

func (l *watchList) snapshot(c *snapshot.Codec) {
	all := func() []*watch { return l.watches }
	key := func(w *watch) uint64 { return w.key }
	snapshot.Entries(c, &l.changes, len(l.watches), all, key, func(w *watch) {
		if c.Reading() {
			l.add(address.Address{})
			w = l.watches[len(l.watches)-1]
		}
		c.Address(&w.address)
	})
}
