package native

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hyroute/hyroute/node/broker"
)

const (
	maxRemembered     = 16_384 // sends, of all clients together
	maxRememberedName = 256    // bytes; a repeated send to a longer name is confirmed without the name
	maxRequestID      = 64
	maxWaiters        = 2 // requests that wait for the result of one send; each keeps its bytes in memory
)

var (
	errRepeated = fmt.Errorf("%w: a later repeat of this send has replaced it", broker.ErrDoubt)
	errReusedID = errors.New("a different send with this id is in progress")
)

// A pendingSend is a send that the broker has not completed.
type pendingSend struct {
	size    int // of its request
	waiters []sendResult
}

// sendResult receives the outcome of a send, with the destination's full name.
type sendResult func(at string, err error)

// deduplicator deduplicates sends. A client that does not know whether its request arrived repeats it with the same id.
// The zero value is ready to use.
type deduplicator struct {
	mu        sync.Mutex
	pending   map[string]pendingSend
	succeeded map[string]string // the destinations of successful sends
	order     []string          // a ring buffer of the keys of succeeded; the oldest is at index next
	next      int
}

// once calls send, unless a send with this id has succeeded or is in progress. Either way done gets the result.
// size is that of the whole request.
func (d *deduplicator) once(id string, size int, send func(sendResult), done sendResult) {
	d.mu.Lock()
	if at, ok := d.succeeded[id]; ok {
		d.mu.Unlock()
		done(at, nil)
		return
	}
	if d.succeeded == nil {
		d.pending = map[string]pendingSend{}
		d.succeeded = map[string]string{}
		d.order = make([]string, maxRemembered)
	}
	p, repeats := d.pending[id]
	var refused func()
	switch {
	case !repeats:
		p = pendingSend{size, []sendResult{done}}
	case size > p.size+requestOverhead:
		refused = func() { done("", errReusedID) }
	case len(p.waiters) == maxWaiters:
		oldest := p.waiters[0]
		refused = func() { oldest("", errRepeated) }
		p.waiters = append(slices.Delete(p.waiters, 0, 1), done)
	default:
		p.waiters = append(p.waiters, done)
	}
	d.pending[id] = p
	d.mu.Unlock()
	if refused != nil {
		refused()
	} else if !repeats {
		send(func(at string, err error) {
			for _, waiter := range d.finish(id, at, err) {
				waiter(at, err)
			}
		})
	}
}

func (d *deduplicator) finish(id, at string, err error) []sendResult {
	d.mu.Lock()
	defer d.mu.Unlock()
	waiters := d.pending[id].waiters
	delete(d.pending, id)
	if err == nil {
		if len(at) > maxRememberedName {
			at = ""
		}
		delete(d.succeeded, d.order[d.next])
		d.order[d.next] = id
		d.succeeded[id] = at
		d.next = (d.next + 1) % maxRemembered
	}
	return waiters
}
