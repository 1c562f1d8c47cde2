package streams

import (
	"context"
	"sync"
)

// A limiter is a counting semaphore for each address. slots is the capacity of each semaphore.
type limiter struct {
	slots int

	mu      sync.Mutex
	targets map[string]*target
}

type target struct {
	slots chan struct{}
	users int // goroutines that hold a slot or wait for one
}

// acquire waits for a slot, and returns the function that frees it, or nil if ctx ends first. free is idempotent.
func (lim *limiter) acquire(ctx context.Context, to string) (free func()) {
	slots := lim.use(to, 1)
	select {
	case slots <- struct{}{}:
		return sync.OnceFunc(func() {
			<-slots
			lim.use(to, -1)
		})
	case <-ctx.Done():
		lim.use(to, -1)
		return nil
	}
}

// use adjusts the reference count of an address's semaphore, and returns the semaphore.
func (lim *limiter) use(to string, change int) chan struct{} {
	lim.mu.Lock()
	defer lim.mu.Unlock()
	if lim.targets == nil {
		lim.targets = map[string]*target{}
	}
	t := lim.targets[to]
	if t == nil {
		t = &target{slots: make(chan struct{}, lim.slots)}
		lim.targets[to] = t
	}
	t.users += change
	if t.users == 0 {
		delete(lim.targets, to)
	}
	return t.slots
}
