package layer

import (
	"context"
	"sync"
)

// A Monitor is a mutex combined with a condition variable whose waits a context can cancel. Only Update wakes waiters;
// a plain Unlock does not.
type Monitor struct {
	sync.Mutex
	changed chan struct{} // closed by the next Update; nil while nobody waits
}

// Update runs change with the lock held, and wakes all calls of Await.
func (m *Monitor) Update(change func()) {
	m.Lock()
	defer m.Unlock()
	change()
	if m.changed != nil {
		close(m.changed)
		m.changed = nil
	}
}

// Await waits until done, which runs with the lock held, returns true. It reports false if ctx ends first.
func (m *Monitor) Await(ctx context.Context, done func() bool) bool {
	for {
		m.Lock()
		if done() {
			m.Unlock()
			return true
		}
		if m.changed == nil {
			m.changed = make(chan struct{})
		}
		changed := m.changed
		m.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}
