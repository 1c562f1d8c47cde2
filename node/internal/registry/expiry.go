package registry

import (
	"container/heap"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/node/internal/heapof"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
)

// expiryRetry is the delay before an overdue entry is checked again in a cluster, because another node is assigned to
// expire it, this node's clock is in doubt, or the write failed.
const expiryRetry = 5 * time.Second

// expiry checks each entry at its deadline. It keeps the deadlines in a heap, with one timer for the earliest.
type expiry struct {
	registry *Registry

	mu      sync.Mutex
	ended   bool
	queue   heapof.Items[*deadline]
	watched map[address.Address]*deadline // the deadlines in queue, by entry URL
	timer   func() bool
	at      time.Time // when the timer fires; zero if no timer is running
}

func newExpiry(r *Registry) *expiry {
	return &expiry{registry: r, watched: map[address.Address]*deadline{}}
}

// due returns when an entry must be checked next: a live entry when it expires, and a disconnected entry KeepEntry
// later, when it is removed.
func (r *Registry) due(e *engine.Entry) time.Time {
	if e.Live {
		return e.Ends()
	}
	return e.Ends().Add(r.KeepEntry)
}

// watch schedules a check of an entry no later than by. It never postpones an existing deadline: an early check does no
// harm, and refreshing an entry then needs no heap update.
func (ex *expiry) watch(url address.Address, by time.Time) {
	ex.mu.Lock()
	defer ex.mu.Unlock()
	if ex.ended {
		return
	}
	d := ex.watched[url]
	switch {
	case d == nil:
		d = &deadline{at: by, url: url}
		ex.watched[url] = d
		heap.Push(&ex.queue, d)
	case by.Before(d.at):
		d.at = by
		heap.Fix(&ex.queue, d.index)
	}
	ex.schedule()
}

// forget cancels the scheduled check of an entry.
func (ex *expiry) forget(url address.Address) {
	ex.mu.Lock()
	defer ex.mu.Unlock()
	if d := ex.watched[url]; d != nil {
		delete(ex.watched, url)
		heap.Remove(&ex.queue, d.index)
	}
}

// schedule sets the timer to the earliest deadline. The caller must hold x.mu.
func (ex *expiry) schedule() {
	if len(ex.queue) == 0 || ex.ended || !ex.at.IsZero() && !ex.queue[0].at.Before(ex.at) {
		return
	}
	if ex.timer != nil {
		ex.timer()
	}
	ex.at = ex.queue[0].at
	wait := ex.at.Sub(ex.registry.Now())
	if ex.registry.LocalBus != nil { // a cluster's deadlines follow the system clock, which may be corrected meanwhile
		wait = min(wait, expiryRetry)
	}
	ex.timer = ex.registry.After(wait, ex.run)
}

func (ex *expiry) run() {
	now := ex.registry.Now()
	var urls []address.Address
	ex.mu.Lock()
	ex.at = time.Time{}
	for len(ex.queue) > 0 && !ex.queue[0].at.After(now) {
		d := heap.Pop(&ex.queue).(*deadline)
		delete(ex.watched, d.url)
		urls = append(urls, d.url)
	}
	ex.schedule()
	ex.mu.Unlock()
	for _, url := range urls {
		ex.registry.expire(url)
	}
}

func (ex *expiry) stop() {
	ex.mu.Lock()
	defer ex.mu.Unlock()
	ex.ended = true
	if ex.timer != nil {
		ex.timer()
	}
}

// expire marks an expired entry as disconnected, or removes it if it is disconnected already. An entry that is not due
// yet is scheduled for another check.
func (r *Registry) expire(url address.Address) {
	if r.LocalBus != nil {
		defer r.watchAgain(url)
	}
	now := r.Now()
	if !r.Assigned(url) || !r.ClockTrusted() {
		return
	}
	err := r.change(url, 0, func(current *engine.Entry) (*engine.Entry, error) {
		if current == nil || r.due(current).After(now) {
			return current, nil
		}
		if !current.Live {
			return nil, nil
		}
		next := *current
		next.Live = false
		return &next, nil
	})
	r.logFailed(url, err)
}

func (r *Registry) watchAgain(url address.Address) {
	now := r.Now()
	if e, err := r.Engine.Read(url); err != nil {
		return
	} else if due := r.due(&e); due.After(now) {
		r.expiry.watch(url, due)
	} else {
		r.expiry.watch(url, now.Add(expiryRetry))
	}
}

// Absent marks the live entries of a runtime as disconnected. It does nothing if the runtime is connected, or if this
// node has lost contact with its cluster.
func (r *Registry) Absent(runtime address.Address) {
	r.changeAll(runtime, func(current *engine.Entry) *engine.Entry {
		if !current.Live || r.Connected(runtime) || r.CutOff() {
			return current
		}
		next := *current
		next.Live = false
		next.Absent = true
		return &next
	})
}

// Returned marks the entries that Absent disconnected as live again, unless they have expired.
func (r *Registry) Returned(runtime address.Address) {
	r.changeAll(runtime, func(current *engine.Entry) *engine.Entry {
		if !current.Absent || !r.Now().Before(current.Ends()) {
			return current
		}
		next := *current
		next.Live = true
		next.Absent = false
		return &next
	})
}

// Renew starts the lifetime of a runtime's live entries anew.
func (r *Registry) Renew(runtime address.Address) {
	r.changeAll(runtime, func(current *engine.Entry) *engine.Entry {
		if !current.Live {
			return current
		}
		next := *current
		next.Modified = r.Now()
		return &next
	})
}

// RemoveAll removes the entries of a runtime.
func (r *Registry) RemoveAll(runtime address.Address) {
	r.changeAll(runtime, func(current *engine.Entry) *engine.Entry {
		if r.LocalBus != nil && r.Connected(runtime) {
			return current // the runtime reconnected while the write was waiting
		}
		return nil
	})
}

// changeAll applies change to each entry that a runtime owns, and logs failures.
func (r *Registry) changeAll(runtime address.Address, change func(*engine.Entry) *engine.Entry) {
	found, err := r.Engine.Find(engine.Query{Runtime: runtime})
	if err != nil {
		r.Logger.Error("engine failed", "runtime", runtime.String(), "error", err)
		return
	}
	for i := range found {
		url := found[i].URL
		r.logFailed(url, r.change(url, 0, func(current *engine.Entry) (*engine.Entry, error) {
			if current == nil || current.Runtime != runtime {
				return current, nil
			}
			return change(current), nil
		}))
	}
}

func (r *Registry) logFailed(url address.Address, err *refusal.Error) {
	if err != nil {
		r.Logger.Error("engine failed", "entry", url.String(), "error", err)
	}
}

type deadline struct {
	at    time.Time
	url   address.Address
	index int // in the heap
}

// Before implements heapof.Item.
func (d *deadline) Before(other *deadline) bool { return d.at.Before(other.at) }

// SetIndex implements heapof.Item.
func (d *deadline) SetIndex(index int) { d.index = index }
