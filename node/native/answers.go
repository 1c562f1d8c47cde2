package native

import "sync"

const (
	maxRemembered     = 16_384 // sends, of all clients together
	maxRememberedName = 256    // bytes; a repeated send to a longer name is confirmed without the name
	maxRequestID      = 64
)

// sendResult receives the outcome of a send, with the destination's full name.
type sendResult func(at string, err error)

// answers deduplicates sends. A client that does not know whether its request arrived repeats it with the same id.
// The zero value is ready to use.
type answers struct {
	mu      sync.Mutex
	pending map[string][]sendResult // sends that the broker has not completed, with the repeats that wait for them
	given   map[string]string       // the destinations of successful sends
	order   []string                // a ring buffer of the keys of given; the oldest is at index next
	next    int
}

// once calls send, unless a send with this id has succeeded or is in progress. Either way done gets the result.
func (a *answers) once(id string, send func(sendResult), done sendResult) {
	a.mu.Lock()
	if at, ok := a.given[id]; ok {
		a.mu.Unlock()
		done(at, nil)
		return
	}
	if a.given == nil {
		a.pending = map[string][]sendResult{}
		a.given = map[string]string{}
		a.order = make([]string, maxRemembered)
	}
	first := len(a.pending[id]) == 0
	a.pending[id] = append(a.pending[id], done)
	a.mu.Unlock()
	if first {
		send(func(at string, err error) {
			for _, waiter := range a.finish(id, at, err) {
				waiter(at, err)
			}
		})
	}
}

func (a *answers) finish(id, at string, err error) []sendResult {
	a.mu.Lock()
	defer a.mu.Unlock()
	waiters := a.pending[id]
	delete(a.pending, id)
	if err == nil {
		if len(at) > maxRememberedName {
			at = ""
		}
		delete(a.given, a.order[a.next])
		a.order[a.next] = id
		a.given[id] = at
		a.next = (a.next + 1) % maxRemembered
	}
	return waiters
}
