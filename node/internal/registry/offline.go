package registry

import (
	"container/list"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/runtime/address"
)

// offlineReview is the interval at which disconnected entries make way if memory is short.
const offlineReview = 5 * time.Second

// offlineEntries lists the disconnected entries by age. They only make an error more precise, so the oldest are removed
// when connected clients need their memory or their place.
type offlineEntries struct {
	registry *Registry

	mu        sync.Mutex
	entries   list.List // of offlineEntry, oldest first
	byURL     map[address.Address]*list.Element
	reviewDue bool
}

type offlineEntry struct {
	url   address.Address
	since time.Time
}

func newOfflineEntries(r *Registry) *offlineEntries {
	return &offlineEntries{registry: r, byURL: map[address.Address]*list.Element{}}
}

// update records the new state of an entry, which is nil if it was removed.
func (o *offlineEntries) update(url address.Address, e *engine.Entry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	element := o.byURL[url]
	offline := e != nil && !e.Live
	if offline && element == nil {
		o.byURL[url] = o.entries.PushBack(offlineEntry{url, o.registry.Now()})
		o.scheduleReview()
	} else if !offline && element != nil {
		o.entries.Remove(element)
		delete(o.byURL, url)
	}
}

// scheduleReview starts the timer, if it is needed. mu is held.
func (o *offlineEntries) scheduleReview() {
	if !o.reviewDue && o.entries.Len() > 0 && o.registry.Budget != nil {
		o.reviewDue = true
		o.registry.After(offlineReview, o.review)
	}
}

func (o *offlineEntries) review() {
	o.shed(o.registry.Budget.Excess(budget.OfflineNames))
	o.mu.Lock()
	defer o.mu.Unlock()
	o.reviewDue = false
	o.scheduleReview()
}

// maxSkipped bounds the entries that one call of shed passes over.
const maxSkipped = 64

// shed removes old entries of so many bytes. It keeps those of runtimes that can still resume their session, because
// such a runtime does not register its names again.
func (o *offlineEntries) shed(bytes int) {
	r := o.registry
	for skipped := 0; bytes > 0 && skipped < maxSkipped && !r.CutOff(); {
		entry, found := o.rotate()
		if !found {
			return
		}
		mayResume := func(runtime address.Address) bool {
			return !r.graceOver(runtime, r.Now().Sub(entry.since), r.ForgetAfter) && r.HasSession(runtime)
		}
		freed := 0
		err := r.change(entry.url, 0, func(current *engine.Entry) (*engine.Entry, error) {
			if current == nil || current.Live || current.Absent && mayResume(current.Runtime) {
				return current, nil
			}
			freed = entryCost(current)
			return nil, nil
		})
		if err != nil {
			r.logFailed(entry.url, err)
			return
		}
		if freed == 0 {
			skipped++
		}
		bytes -= freed
	}
}

// rotate returns the oldest entry and moves it to the back, so that one which must stay does not block the others.
func (o *offlineEntries) rotate() (entry offlineEntry, found bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	oldest := o.entries.Front()
	if oldest == nil {
		return entry, false
	}
	o.entries.MoveToBack(oldest)
	return oldest.Value.(offlineEntry), true
}
