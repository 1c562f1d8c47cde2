package resolver

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/internal/order"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// listeners is the set of addresses that have a listener in this runtime.
type listeners struct {
	at        map[address.Address]uint64 // keys in records, which count the listeners from 1
	buckets   [1024]uint32               // listeners per hash bucket; rules out most addresses without a map lookup
	wildcards int                        // number of wildcard listeners
	last      listenerMatch              // the last successful result of Listener

	refused map[address.Address]bool // entities whose registration the registry refused

	lastKey uint64
	changes snapshot.List
}

// listenerMatch pairs a recipient address with the address of the listener that receives its messages.
type listenerMatch struct{ to, listener address.Address }

func (l *listeners) has(a address.Address) bool {
	return l.buckets[a.Hash()%uint32(len(l.buckets))] > 0 && l.at[a] != 0
}

func (l *listeners) mark(a address.Address) {
	if l.changes.Tracked() { // the mark allocates a copy of a
		l.changes.Mark(l.at[a], a)
	}
}

// Listen records that this runtime has a listener at a.
func (r *Resolver) Listen(a address.Address) {
	l := &r.local
	r.last = decision{}
	l.last = listenerMatch{}
	if l.at[a] != 0 {
		return
	}
	l.lastKey++
	l.at[a] = l.lastKey
	l.mark(a)
	l.buckets[a.Hash()%uint32(len(l.buckets))]++
	if a.IsWildcard() {
		l.wildcards++
	}
}

// Unlisten removes the listener at a.
func (r *Resolver) Unlisten(a address.Address) {
	l := &r.local
	r.last = decision{}
	l.last = listenerMatch{}
	r.sender = address.Address{}
	if l.at[a] == 0 {
		return
	}
	l.mark(a)
	delete(l.at, a)
	l.buckets[a.Hash()%uint32(len(l.buckets))]--
	if a.IsWildcard() {
		l.wildcards--
	}
}

// ListensAt reports whether this runtime has a listener at exactly a.
func (r *Resolver) ListensAt(a address.Address) bool { return r.local.at[a] != 0 }

// Listeners returns the number of listeners in this runtime.
func (r *Resolver) Listeners() int { return len(r.local.at) }

// Listening returns the addresses of all listeners, sorted.
func (r *Resolver) Listening() []address.Address {
	all := make([]address.Address, 0, len(r.local.at))
	for a := range r.local.at {
		all = append(all, a)
	}
	order.Sort(len(all), func(i, j int) bool { return all[i].Less(all[j]) }, func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// SetRefused records whether the registry has refused an entity. The local listeners of a refused entity receive
// nothing, and messages to the entity go to the runtime that owns it.
func (r *Resolver) SetRefused(entity address.Address, refused bool) {
	r.last = decision{}
	if r.local.refused == nil {
		r.local.refused = map[address.Address]bool{}
	}
	delete(r.local.refused, entity)
	if refused {
		r.local.refused[entity] = true
	}
}

// Refused reports whether a is a refused entity, or a part of one.
func (r *Resolver) Refused(a address.Address) bool {
	return len(r.local.refused) > 0 && a.Class() == address.Entity && r.local.refused[a.Entity()]
}

// Listens reports whether a listener in this runtime receives messages sent to a.
func (r *Resolver) Listens(a address.Address) bool { return !r.Listener(a).IsZero() && !r.Refused(a) }

// Listener returns the address of the listener for a: a itself, or else the nearest wildcard above it. It returns the
// zero Address if there is no listener. Wildcards do not match publish addresses.
func (r *Resolver) Listener(a address.Address) address.Address {
	l := &r.local
	if a == l.last.to {
		return l.last.listener
	}
	at := a
	if !l.has(a) {
		at = (address.Address{})
		if l.wildcards > 0 && a.Class() != address.Publish {
			for at = a.Wildcard(); !at.IsZero() && !l.has(at); {
				at = at.Wildcard()
			}
		}
		if at.IsZero() {
			return at
		}
	}
	l.last = listenerMatch{a, at}
	return at
}
