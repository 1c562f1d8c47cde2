package resolver

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/names"
)

// Entry is the cached result of a registry lookup for a remote entity. The result may be negative.
type Entry struct {
	Runtime  address.Address // the runtime that hosts the entity; zero if there is none
	Sessions bool            // Runtime supports sessions
	Code     uint64          // status code of the registry's answer
	Until    uint64          // expiry time in ms
}

// entries is an LRU cache of registry entries. Its records hold no pointers, and are indexed by the number that the
// names table gives to the entity's address.
type entries struct {
	names          *names.Table
	pages          []*[perPage]record
	runtimes       runtimes
	newest, oldest uint32
	removed        uint64 // count of removals; a removal invalidates every Hint, because numbers are reused
}

// Hint remembers where the cache entry of an address was last found, so that a repeated send skips the search. A Hint
// never changes a routing decision. The zero value is an empty hint.
type Hint struct {
	removed uint64
	number  uint32
	own     bool // the address is in this runtime's domain
}

const perPage = 1024

type record struct {
	runtime      uint32 // number in entries.runtimes; 0 if there is no runtime
	newer, older uint32
	code         uint16
	sessions     bool
	used         uint8 // Resolver.moment when the record was last moved to the front
	until        uint64
}

func newEntries(seed uint64) entries { return entries{names: names.New(seed)} }

func (x *entries) record(number uint32) *record { return &x.pages[number/perPage][number%perPage] }

func (x *entries) get(number uint32) Entry {
	r := x.record(number)
	return Entry{x.runtimes.get(r.runtime), r.sessions, uint64(r.code), r.until}
}

// put stores the entry of an entity as the most recently used one. If the entity is new and the cache already has most
// entries, put evicts the least recently used one.
func (x *entries) put(entity address.Address, e Entry, used uint8, most int) {
	number := x.names.Find(entity.String())
	if number != 0 {
		x.unlink(number)
		x.runtimes.release(x.record(number).runtime)
	} else {
		if x.names.Len() >= most {
			x.remove(x.oldest)
		}
		number = x.names.Add(entity.String())
		if int(number/perPage) == len(x.pages) {
			x.pages = append(x.pages, new([perPage]record))
		}
	}
	*x.record(number) = record{runtime: x.runtimes.hold(e.Runtime), code: uint16(min(e.Code, 999)), sessions: e.Sessions, used: used, until: e.Until}
	x.link(number)
}

func (x *entries) remove(number uint32) {
	x.unlink(number)
	x.runtimes.release(x.record(number).runtime)
	x.names.Remove(number)
	x.removed++
}

// use marks an entry as the most recently used one. It does so at most once per 16 s interval, because relinking
// touches three other records.
func (x *entries) use(number uint32, now uint8) {
	if r := x.record(number); r.used != now {
		r.used = now
		x.unlink(number)
		x.link(number)
	}
}

func (x *entries) link(number uint32) {
	r := x.record(number)
	r.newer = 0
	r.older = x.newest
	if x.newest != 0 {
		x.record(x.newest).newer = number
	} else {
		x.oldest = number
	}
	x.newest = number
}

func (x *entries) unlink(number uint32) {
	r := x.record(number)
	if r.newer != 0 {
		x.record(r.newer).older = r.older
	} else {
		x.newest = r.older
	}
	if r.older != 0 {
		x.record(r.older).newer = r.newer
	} else {
		x.oldest = r.newer
	}
}

// runtimes interns runtime addresses as reference-counted numbers. There are far fewer runtimes than entities.
type runtimes struct {
	numbers map[address.Address]uint32
	held    []heldRuntime // indexed by number; index 0 is unused
	free    []uint32
}

type heldRuntime struct {
	runtime address.Address
	count   int // how many entries refer to the runtime
}

func (x *runtimes) get(number uint32) address.Address {
	if number == 0 {
		return address.Address{}
	}
	return x.held[number].runtime
}

// hold adds a reference to a runtime and returns its number, which is 0 for the zero Address.
func (x *runtimes) hold(runtime address.Address) uint32 {
	if runtime.IsZero() {
		return 0
	}
	number := x.numbers[runtime]
	if number == 0 {
		if x.numbers == nil {
			x.numbers = map[address.Address]uint32{}
			x.held = make([]heldRuntime, 1)
		}
		if n := len(x.free); n > 0 {
			number = x.free[n-1]
			x.free = x.free[:n-1]
		} else {
			number = uint32(len(x.held))
			x.held = append(x.held, heldRuntime{})
		}
		x.numbers[runtime] = number
		x.held[number].runtime = runtime
	}
	x.held[number].count++
	return number
}

// release drops a reference that hold added.
func (x *runtimes) release(number uint32) {
	if number == 0 {
		return
	}
	h := &x.held[number]
	h.count--
	if h.count == 0 {
		delete(x.numbers, h.runtime)
		h.runtime = address.Address{}
		x.free = append(x.free, number)
	}
}

// Remember caches the registry's answer about an entity.
func (r *Resolver) Remember(entity address.Address, code uint64, runtime address.Address, sessions bool) {
	e := Entry{Code: code}
	r.last = decision{}
	switch {
	case code == 200 && runtime == r.self:
		// The registry names this runtime, but no listener is here, so the registration is about to be removed.
		e.Code = 404
		e.Until = r.now + r.numbers.Absent
	case code == 200 && runtime.IsRuntime():
		e.Runtime = runtime
		e.Sessions = sessions
		e.Until = r.now + r.numbers.Found
	case code == 404:
		e.Until = r.now + r.numbers.Absent
	default:
		e.Until = r.now + r.numbers.Silent
	}
	r.entries.put(entity, e, r.moment(), r.numbers.Entries)
}

// moment returns the low 8 bits of the time in units of about 16 s.
func (r *Resolver) moment() uint8 { return uint8(r.now >> 14) }

// Forget removes the cached entry of an entity.
func (r *Resolver) Forget(entity address.Address) {
	r.last = decision{}
	if number := r.entries.names.Find(entity.String()); number != 0 {
		r.entries.remove(number)
	}
}

// Known returns the cached entry of an entity. It reports false if there is none or the entry has expired.
func (r *Resolver) Known(entity address.Address) (Entry, bool) {
	e, _, ok := r.known(entity, nil)
	return e, ok
}

// known is like Known, but also returns the entry's number. It uses and updates hint, which may be nil.
func (r *Resolver) known(entity address.Address, hint *Hint) (e Entry, number uint32, ok bool) {
	if hint != nil && hint.number != 0 && hint.removed == r.entries.removed {
		number = hint.number
	} else {
		number = r.entries.names.Find(entity.String())
		if hint != nil {
			*hint = Hint{r.entries.removed, number, entity.Domain() == r.self.Domain()}
		}
	}
	if number == 0 || r.now >= r.entries.record(number).until {
		return e, 0, false
	}
	r.entries.use(number, r.moment())
	return r.entries.get(number), number, true
}

// Recent reports whether the entity's runtime was looked up so recently that another lookup would be pointless.
func (r *Resolver) Recent(entity address.Address) bool {
	e := r.Stale(entity)
	return !e.Runtime.IsZero() && r.now+r.numbers.Found < e.Until+r.numbers.Absent
}

// Stale returns the cached entry of an entity even if it has expired, or the zero Entry if there is none.
func (r *Resolver) Stale(entity address.Address) Entry {
	if number := r.entries.names.Find(entity.String()); number != 0 {
		return r.entries.get(number)
	}
	return Entry{}
}
