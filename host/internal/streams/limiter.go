package streams

import (
	"context"
	"sync"
)

// A limiter is a counting semaphore for each address. places is the capacity of each semaphore.
type limiter struct {
	places int

	mu      sync.Mutex
	targets map[string]*target
}

type target struct {
	places chan struct{}
	users  int // goroutines that hold a slot or wait for one
}

// acquire waits for a slot, and returns the function that frees it, or nil if ctx ends first. free is idempotent.
func (p *limiter) acquire(ctx context.Context, to string) (free func()) {
	places := p.use(to, 1)
	select {
	case places <- struct{}{}:
		return sync.OnceFunc(func() {
			<-places
			p.use(to, -1)
		})
	case <-ctx.Done():
		p.use(to, -1)
		return nil
	}
}

// use adjusts the reference count of an address's semaphore, and returns the semaphore.
func (p *limiter) use(to string, change int) chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.targets == nil {
		p.targets = map[string]*target{}
	}
	t := p.targets[to]
	if t == nil {
		t = &target{places: make(chan struct{}, p.places)}
		p.targets[to] = t
	}
	t.users += change
	if t.users == 0 {
		delete(p.targets, to)
	}
	return t.places
}
