package roomlog

import (
	"context"
	"math"
	"sync"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// Followers are readers that wait outside the Store. The Store calls these methods with its lock held, so they must not
// block or use the Store.
type Followers interface {
	// Wake says that a read of a room's log may get another answer than before.
	Wake(room string)
	Follow(room string) bool
	// SentToAll returns the index up to which every follower of a room's log has been sent its entries. Without
	// followers it is math.MaxUint64.
	SentToAll(room string) uint64
}

// SetFollowers tells the Store whom to wake.
func (s *Store) SetFollowers(f Followers) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waits.followers = f
}

// Await returns when a read would find something after its position or fail, or when ctx ends.
func (s *Store) Await(ctx context.Context, q *roomwire.LogRequest) {
	s.waits.until(ctx, &s.mu, q.Room, func() bool {
		l, _, err := s.view(&roomwire.LogRequest{Room: q.Room, Check: q.Check, LogPosition: q.LogPosition})
		if err != nil || l == nil {
			return err != nil
		}
		index, _ := l.locate(q.LogPosition)
		return l.end > index
	})
}

// AwaitEntry waits until the log has had the entry with the request's writer and number, or a later one of that writer.
// It also returns if the log cannot be opened, or is not the one with the request's ID. It reports false if ctx ends
// first.
func (s *Store) AwaitEntry(ctx context.Context, q *roomwire.LogRequest) bool {
	return s.waits.until(ctx, &s.mu, q.Room, func() bool {
		l, err := s.open(q)
		if l == nil {
			return err != nil || q.ID != 0 || q.First == 0
		}
		return l.writers.last(q.Writer) >= q.First || q.ID != 0 && q.ID != l.id
	})
}

// until calls done with mu held, at first and after each change of a room's log, until it returns true.
// It reports false if ctx ends first.
func (all *waits) until(ctx context.Context, mu sync.Locker, room string, done func() bool) bool {
	mu.Lock()
	defer mu.Unlock()
	for !done() {
		if ctx.Err() != nil {
			return false
		}
		w := all.join(room)
		mu.Unlock()
		select {
		case <-w.changed:
		case <-ctx.Done():
		}
		mu.Lock()
		all.leave(room, w)
	}
	return true
}

// waits holds those who wait for a change of a log. The room need not have a log yet.
type waits struct {
	byRoom    map[string]*wait
	followers Followers // may be nil
}

type wait struct {
	changed chan struct{}
	readers int
}

func (all *waits) has(room string) bool {
	return all.byRoom[room] != nil || all.followers != nil && all.followers.Follow(room)
}

func (all *waits) sentToAll(room string) uint64 {
	if all.followers == nil {
		return math.MaxUint64
	}
	return all.followers.SentToAll(room)
}

func (all *waits) join(room string) *wait {
	w := all.byRoom[room]
	if w == nil {
		w = &wait{changed: make(chan struct{})}
		all.byRoom[room] = w
	}
	w.readers++
	return w
}

func (all *waits) leave(room string, w *wait) {
	w.readers--
	if w.readers == 0 && all.byRoom[room] == w {
		delete(all.byRoom, room)
	}
}

func (all *waits) wake(room string) {
	if w := all.byRoom[room]; w != nil {
		close(w.changed)
		delete(all.byRoom, room)
	}
	if all.followers != nil {
		all.followers.Wake(room)
	}
}
