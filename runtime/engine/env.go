package engine

import (
	"github.com/hyroute/hyroute/runtime/internal/order"
	"github.com/hyroute/hyroute/runtime/internal/random"
	"github.com/hyroute/hyroute/runtime/resolver"
	"github.com/hyroute/hyroute/runtime/session"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// env holds the services that all parts of the engine share.
type env struct {
	config   Config
	numbers  Numbers
	now      uint64 // current time in ms on the host's monotonic clock; never decreases
	random   *random.Source
	resolver *resolver.Resolver
	sessions *session.Table
	ids      idSource
	timers   timerQueue
	jobs     jobTable
	effects  []Effect // output of the current Step
}

func (v *env) emit(f Effect) { v.effects = append(v.effects, f) }

// postpone restarts a timer so that its length counts from movedAt, and reports whether that left any time.
func (v *env) postpone(owner timed, movedAt, length uint64) bool {
	if movedAt+length <= v.now {
		return false
	}
	v.timers.set(owner, movedAt+length)
	return true
}

// awaitNode restarts the timeout of a request to a node if the socket has moved a backlog meanwhile, which the request
// or its answer may wait behind. It reports whether it did.
func (v *env) awaitNode(owner timed, length uint64) bool {
	return v.postpone(owner, v.sessions.SocketMovedAt(), length)
}

// backoff returns an exponential delay: first, doubled once for each of tries, and capped at limit.
func backoff(first, tries, limit uint64) uint64 { return min(first<<min(tries, 16), limit) }

// idSource allocates IDs for table entries and for stubs. IDs start at 1, so 0 can mean "none".
type idSource struct{ object, stub uint64 }

func (s *idSource) nextObject() uint64 {
	s.object++
	return s.object
}

func (s *idSource) nextStub() uint64 {
	s.stub++
	return s.stub
}

func (s *idSource) snapshot(c *snapshot.Codec) { snapshotNumbers(c, &s.object, &s.stub) }

// numbered is a table entry whose ID gives its order of creation.
type numbered interface{ number() uint64 }

// inOrder returns the values of a map ordered by ID. Go's random map order must never influence the effects or the
// snapshot, or the engine would not be deterministic.
func inOrder[K comparable, V numbered](table map[K]V) []V {
	all := make([]V, 0, len(table))
	for _, v := range table {
		all = append(all, v)
	}
	return sorted(all)
}

// sorted sorts entries by ID in place and returns them.
func sorted[V numbered](all []V) []V {
	order.Sort(len(all),
		func(i, j int) bool { return all[i].number() < all[j].number() },
		func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}
