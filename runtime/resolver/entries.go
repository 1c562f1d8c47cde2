package resolver

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/internal/names"
	"github.com/hyroute/hyroute/runtime/snapshot"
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

	// The key of an entry's part grows each time that the entry moves to the front.
	changes snapshot.List
	keys    []uint64 // by number; 0 for an entry that is not linked; nil until the first record
	lastKey uint64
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
	used         uint8 // Resolver.coarseTime when the record was last moved to the front
	until        uint64
}

func newEntries(seed uint64) entries { return entries{names: names.New(seed)} }

func (es *entries) record(number uint32) *record { return &es.pages[number/perPage][number%perPage] }

func (es *entries) get(number uint32) Entry {
	r := es.record(number)
	return Entry{es.runtimes.get(r.runtime), r.sessions, uint64(r.code), r.until}
}

// put stores the entry of an entity as the most recently used one. most is the cache's capacity. If the entity is new
// and the cache is full, put evicts the least recently used entry.
func (es *entries) put(entity address.Address, e Entry, used uint8, most int) {
	number := es.names.Find(entity.String())
	if number != 0 {
		es.unlink(number)
		es.runtimes.release(es.record(number).runtime)
	} else {
		if es.names.Len() >= most {
			es.remove(es.oldest)
		}
		number = es.names.Add(entity.String())
		if int(number/perPage) == len(es.pages) {
			es.pages = append(es.pages, new([perPage]record))
		}
	}
	*es.record(number) = record{
		runtime: es.runtimes.hold(e.Runtime), code: uint16(min(e.Code, 999)), sessions: e.Sessions, used: used,
		until: e.Until,
	}
	es.link(number)
}

func (es *entries) remove(number uint32) {
	es.unlink(number)
	es.runtimes.release(es.record(number).runtime)
	es.names.Remove(number)
	es.removed++
}

// removeExpired removes the least recently used entries that had expired before a time. It passes over one valid
// entry, because that of the node's services lasts much longer than all others.
func (es *entries) removeExpired(before uint64) {
	valid := 0
	for number := es.oldest; number != 0 && valid < 2; {
		r := *es.record(number)
		if r.until < before {
			es.remove(number)
		} else {
			valid++
		}
		number = r.newer
	}
}

// use marks an entry as the most recently used one. It does so at most once per 16 s interval, because relinking
// touches three other records.
func (es *entries) use(number uint32, now uint8) {
	if r := es.record(number); r.used != now {
		r.used = now
		es.unlink(number)
		es.link(number)
	}
}

func (es *entries) link(number uint32) {
	es.rekey(number, true)
	r := es.record(number)
	r.newer = 0
	r.older = es.newest
	if es.newest != 0 {
		es.record(es.newest).newer = number
	} else {
		es.oldest = number
	}
	es.newest = number
}

func (es *entries) unlink(number uint32) {
	es.rekey(number, false)
	r := es.record(number)
	if r.newer != 0 {
		es.record(r.newer).older = r.older
	} else {
		es.newest = r.older
	}
	if r.older != 0 {
		es.record(r.older).newer = r.newer
	} else {
		es.oldest = r.newer
	}
}

// rekey marks the place in the order of use that an entry takes or leaves.
func (es *entries) rekey(number uint32, linked bool) {
	if es.keys == nil {
		return
	}
	if int(number) == len(es.keys) {
		es.keys = append(es.keys, 0)
	}
	key := es.keys[number]
	es.keys[number] = 0
	if linked {
		es.lastKey++
		key = es.lastKey
		es.keys[number] = key
	}
	es.changes.Mark(key, number)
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

func (rs *runtimes) get(number uint32) address.Address {
	if number == 0 {
		return address.Address{}
	}
	return rs.held[number].runtime
}

// hold adds a reference to a runtime and returns its number, which is 0 for the zero Address.
func (rs *runtimes) hold(runtime address.Address) uint32 {
	if runtime.IsZero() {
		return 0
	}
	number := rs.numbers[runtime]
	if number == 0 {
		if rs.numbers == nil {
			rs.numbers = map[address.Address]uint32{}
			rs.held = make([]heldRuntime, 1)
		}
		if n := len(rs.free); n > 0 {
			number = rs.free[n-1]
			rs.free = rs.free[:n-1]
		} else {
			number = uint32(len(rs.held))
			rs.held = append(rs.held, heldRuntime{})
		}
		rs.numbers[runtime] = number
		rs.held[number].runtime = runtime
	}
	rs.held[number].count++
	return number
}

// release drops a reference that hold added.
func (rs *runtimes) release(number uint32) {
	if number == 0 {
		return
	}
	h := &rs.held[number]
	h.count--
	if h.count == 0 {
		delete(rs.numbers, h.runtime)
		h.runtime = address.Address{}
		rs.free = append(rs.free, number)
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
		e.Until = r.now + r.lifetime(entity)
	case code == 404:
		e.Until = r.now + r.numbers.Absent
	default:
		e.Until = r.now + r.numbers.Silent
	}
	r.entries.put(entity, e, r.coarseTime(), r.numbers.Entries)
	r.entries.removeExpired(r.now - min(r.now, r.numbers.Found))
}

const servicesName = "destinations"

// servicesLifetime replaces Numbers.Found for the name of the node's services, which no client can take over. Otherwise
// a message to idle subscribers would wait for a lookup by each of them.
const servicesLifetime = 7 * 24 * 3600_000

// lifetime returns for how long, in ms, the runtime of an entity is cached.
func (r *Resolver) lifetime(entity address.Address) uint64 {
	if entity.ID() == servicesName && entity.Scheme() == "hyperty" && entity.Domain() == r.self.Domain() {
		return servicesLifetime
	}
	return r.numbers.Found
}

// ForgetServices removes the cached entry of the node's services.
func (r *Resolver) ForgetServices() {
	if services, err := address.Parse("hyperty://" + r.self.Domain() + "/" + servicesName); err == nil {
		r.Forget(services)
	}
}

// coarseTime returns the low 8 bits of the time in units of about 16 s.
func (r *Resolver) coarseTime() uint8 { return uint8(r.now >> 14) }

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
	r.entries.use(number, r.coarseTime())
	return r.entries.get(number), number, true
}

// Recent reports whether the entity's runtime was looked up so recently that another lookup would be pointless.
func (r *Resolver) Recent(entity address.Address) bool {
	e := r.Stale(entity)
	return !e.Runtime.IsZero() && r.now+r.lifetime(entity) < e.Until+r.numbers.Absent
}

// Stale returns the cached entry of an entity even if it has expired, or the zero Entry if there is none.
func (r *Resolver) Stale(entity address.Address) Entry {
	if number := r.entries.names.Find(entity.String()); number != 0 {
		return r.entries.get(number)
	}
	return Entry{}
}
