package stored

import (
	"context"
	"sync"
)

// attempts holds a service's requests in flight, so that those which the node may have lost can be repeated. The zero
// value is ready for use.
type attempts struct {
	mu  sync.Mutex
	all map[*attemptState]struct{}
}

type attemptState struct {
	interrupt context.CancelFunc
	// doubted means that the request is older than the socket, so no notice says whether the node still has it.
	doubted bool
}

// begin returns the context of one try. It ends when the try must be repeated, with the membership, or when end is
// called.
func (s *attempts) begin(room *Room) (ctx context.Context, end func()) {
	ctx, interrupt := context.WithCancel(room.Alive)
	a := &attemptState{interrupt: interrupt, doubted: !room.Port.Node().Connected}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[*attemptState]struct{}{}
	}
	s.all[a] = struct{}{}
	return ctx, func() {
		interrupt()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.all, a)
	}
}

// doubt notes that the socket has changed.
func (s *attempts) doubt() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for a := range s.all {
		a.doubted = true
	}
}

func (s *attempts) repeatAll() {
	s.doubt()
	s.repeatDoubted()
}

func (s *attempts) repeatDoubted() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for a := range s.all {
		if a.doubted {
			a.interrupt()
		}
	}
}
