package native

import "sync"

const (
	maxRemembered     = 16_384 // sends, of all clients together
	maxRememberedName = 256    // bytes; a repeated send to a longer name is confirmed without the name
	maxRequestID      = 64
)

// sendResult receives the outcome of a send, with the destination's full name.
type sendResult func(at string, err error)

// deduplicator deduplicates sends. A client that does not know whether its request arrived repeats it with the same id.
// The zero value is ready to use.
type deduplicator struct {
	mu        sync.Mutex
	pending   map[string][]sendResult // sends that the broker has not completed, with the repeats that wait for them
	succeeded map[string]string       // the destinations of successful sends
	order     []string                // a ring buffer of the keys of succeeded; the oldest is at index next
	next      int
}

// once calls send, unless a send with this id has succeeded or is in progress. Either way done gets the result.
func (d *deduplicator) once(id string, send func(sendResult), done sendResult) {
	d.mu.Lock()
	if at, ok := d.succeeded[id]; ok {
		d.mu.Unlock()
		done(at, nil)
		return
	}
	if d.succeeded == nil {
		d.pending = map[string][]sendResult{}
		d.succeeded = map[string]string{}
		d.order = make([]string, maxRemembered)
	}
	first := len(d.pending[id]) == 0
	d.pending[id] = append(d.pending[id], done)
	d.mu.Unlock()
	if first {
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
	waiters := d.pending[id]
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
