package host

import (
	"context"
	"iter"
	"log/slog"
	"sync"
)

// watchBuffer is the number of events buffered for each reader of Runtime.Events. While a reader's buffer is full, new
// events are dropped for that reader.
const watchBuffer = 256

// An Event is a PathChanged, NodeChanged, PeerChanged, PresenceChanged, Reset, Gap, Registered, Problem or Routed.
// Runtime.Events yields them.
type Event interface{ event() }

// PathChanged reports that traffic to Peer moved between the relay and a direct connection.
type PathChanged struct {
	Peer   string // runtime URL
	Path   Path
	Reason string // "faster": only bulk data moved to the relay, and the direct connection still works
}

// NodeChanged reports the status of the connection to Domain's node: created, in-progress, live, disconnected or
// failed.
type NodeChanged struct {
	Domain  string
	Status  string
	Resumed bool
	Reason  string
	Err     error // a readable form of Reason, with details; may be nil
}

// PeerChanged reports the status of the direct connection to Peer. Status has the same values as in NodeChanged.
type PeerChanged struct {
	Peer   string // runtime URL
	Status string
	Reason string
	Err    error
	// Failure is set with the status failed if the peer refused, or no path to it was found.
	Failure *DirectFailure
}

// PresenceChanged reports that a peer with a session is "disconnected", or "live" again. A peer is disconnected if it
// has lost the connection to its node and does not answer on a direct connection. A peer that vanishes without closing
// its connections is reported after a delay (docs/guarantees.md).
type PresenceChanged struct {
	Peer   string // runtime URL
	Status string
	Reason string
}

// Reset reports that the session to Peer restarted. Doubt is the number of messages that failed with Error.Maybe.
type Reset struct {
	Peer   string
	Doubt  uint64
	Reason string
}

// Gap reports that the session from Peer restarted, so some of its messages may be missing.
type Gap struct{ Peer string }

// Registered reports the registry's answer for one of this runtime's addresses. Code is 200, or 403 if another runtime
// owns the address.
type Registered struct {
	Address string
	Code    uint64
}

// Routed reports a new route between two addresses, and the routing steps that led to it.
type Routed struct {
	From   string `json:"from"`
	To     string `json:"to"`
	By     string `json:"by"` // local, session, node, none
	Peer   string `json:"peer,omitempty"`
	Reason string `json:"reason,omitempty"`
	Steps  Steps  `json:"steps,omitempty"`
}

// Missed says that a subscriber may lack messages, because its subscription was made anew or had no room for them. The
// subscription works again by then. A Problem follows.
type Missed struct{ Topic string }

// A Problem is a warning about a failure that no call is waiting for.
type Problem struct{ Text string }

func (PathChanged) event()     {}
func (NodeChanged) event()     {}
func (PeerChanged) event()     {}
func (PresenceChanged) event() {}
func (Reset) event()           {}
func (Missed) event()          {}
func (Gap) event()             {}
func (Registered) event()      {}
func (Routed) event()          {}
func (Problem) event()         {}

// watchers distributes events to the readers of Runtime.Events, each of which has a buffered channel. It is safe for
// concurrent use.
type watchers struct {
	mu     sync.Mutex
	list   map[chan Event]struct{}
	first  chan Event // buffers the events since Connect for the first reader
	closed bool
	warned sync.Map // the keys of warnOnce

	oldPeer sync.Once // any peer can claim to be outdated, as often as it likes
}

// notify sends an event to all readers. It never blocks: a reader whose buffer is full misses the event.
func (w *watchers) notify(e Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for c := range w.list {
		select {
		case c <- e:
		default:
		}
	}
}

// warnOnce reports a Problem, unless one with this key was reported before.
func (w *watchers) warnOnce(key, text string) {
	_, again := w.warned.LoadOrStore(key, true)
	if !again {
		w.notify(Problem{Text: text})
	}
}

// warnVisibly reports a Problem, and logs it if the program has never read the events.
func (w *watchers) warnVisibly(text string) {
	w.notify(Problem{Text: text})
	w.mu.Lock()
	unread := w.first != nil
	w.mu.Unlock()
	if unread {
		go slog.Warn("hyroute: " + text) // a blocked log must not stop the loop
	}
}

func (w *watchers) add() chan Event {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := make(chan Event, watchBuffer)
	if w.closed {
		close(c)
		return c
	}
	if w.list == nil {
		w.list = map[chan Event]struct{}{}
	}
	w.list[c] = struct{}{}
	return c
}

// adopt returns the channel for a new reader. The first reader gets the channel that has buffered events since Connect.
func (w *watchers) adopt() chan Event {
	w.mu.Lock()
	c := w.first
	w.first = nil
	w.mu.Unlock()
	if c != nil {
		return c
	}
	return w.add()
}

func (w *watchers) remove(c chan Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.list, c)
}

func (w *watchers) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	for c := range w.list {
		close(c)
	}
	w.list = nil
}

// Events yields the runtime's events until ctx ends or the runtime closes. The first call also yields the events since
// Connect. With Options.Store, these repeat the previous run's last Reset and Gap events, which that run may not have
// seen. A reader that falls 256 events behind misses some. The returned iterator is for a single use.
func (r *Runtime) Events(ctx context.Context) iter.Seq[Event] {
	c := r.watchers.adopt()
	return func(yield func(Event) bool) {
		defer r.watchers.remove(c)
		for {
			select {
			case e, ok := <-c:
				if !ok || !yield(e) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}
}
