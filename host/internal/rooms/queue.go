package rooms

import (
	"container/list"
	"sync"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/runtime/message"
)

// Kind is the type of an Event.
type Kind int

// The kinds of events.
const (
	Message Kind = iota
	Gap
	Joined
	Left
	Changed
	HostChanged
)

// An Event is a message or a membership change that is reported to the application.
type Event struct {
	Kind   Kind
	Member Member
	Reason string // Left only

	// The following fields are set only for a Message. While the event is queued, Body holds the unread rest of a
	// batch.
	Slot     roomwire.Slot
	Path     string
	Form     message.Form
	Body     []byte
	FromHost bool
	serial   int // see hostTerm.serialOf
}

func (e *Event) size() int {
	if e.Kind == Message {
		return batchOverhead + len(e.Body)
	}
	return batchOverhead + len(e.Member.State)
}

// A memberSlot identifies the events that supersede each other. Changes of state use the slot without a key.
type memberSlot struct {
	id   string
	slot roomwire.Slot
}

func (e *Event) memberSlot() (slot memberSlot, supersedes bool) {
	if e.Kind == HostChanged {
		return memberSlot{}, true
	}
	return memberSlot{e.Member.ID, e.Slot}, e.Kind == Changed || e.Slot.Key != ""
}

// A Queue holds unread events. Senders never wait for a reader, so on overflow the queued messages are replaced by a
// Gap. If that frees too little, all other events are dropped too.
//
// A latest value replaces its predecessor and goes to the end, to keep the sender's order. A slow reader would then
// never reach some keys, so a value stays once the reader has taken a later event than the first that it replaced.
type Queue struct {
	events  list.List // of *queuedEvent
	latest  map[memberSlot]*list.Element
	bytes   int
	pushed  uint64 // the number of the last event
	arrived func() // called for each batch of messages; may be nil
	taken   uint64 // the number of the last event that was read
}

type queuedEvent struct {
	Event
	number uint64
	since  uint64 // the number of the first event that this one has replaced, or else its own
}

var spareEvents = sync.Pool{New: func() any { return new(queuedEvent) }}

func (q *Queue) push(e Event) {
	if q.bytes > roomwire.MaxBacklog {
		q.discard(func(kind Kind) bool { return kind == Message || kind == Gap })
		if q.bytes > roomwire.MaxBacklog/2 {
			q.discard(func(Kind) bool { return true })
		}
		q.push(Event{Kind: Gap})
	}
	queued := spareEvents.Get().(*queuedEvent)
	q.pushed++
	*queued = queuedEvent{e, q.pushed, q.pushed}
	element := q.events.PushBack(queued)
	q.bytes += e.size()
	if slot, supersedes := e.memberSlot(); supersedes {
		if old := q.latest[slot]; old != nil {
			q.replace(old, queued)
		}
		q.latest[slot] = element
	}
	if e.Kind == Message && q.arrived != nil {
		q.arrived()
	}
}

// replace removes an older value, unless other events have overtaken its slot.
func (q *Queue) replace(old *list.Element, successor *queuedEvent) {
	if since := old.Value.(*queuedEvent).since; since > q.taken {
		successor.since = since
		q.remove(old)
	}
}

// changeIsNext reports whether the next event is a join or a leave.
func (q *Queue) changeIsNext() bool {
	front := q.events.Front()
	if front == nil {
		return false
	}
	kind := front.Value.(*queuedEvent).Kind
	return kind == Joined || kind == Left
}

// hasMessages reports whether any event is a Message.
func (q *Queue) hasMessages() bool {
	for element := q.events.Front(); element != nil; element = element.Next() {
		if element.Value.(*queuedEvent).Kind == Message {
			return true
		}
	}
	return false
}

// count returns how many events Pop would return.
func (q *Queue) count() (n int) {
	for element := q.events.Front(); element != nil; element = element.Next() {
		e := element.Value.(*queuedEvent)
		if e.Kind != Message {
			n++
		}
		for rest := e.Body; len(rest) > 0; n++ {
			_, _, rest = roomwire.NextMessage(rest)
		}
	}
	return n
}

// Pop returns the next event, if there is one.
func (q *Queue) Pop() (Event, bool) {
	front := q.events.Front()
	if front == nil {
		return Event{}, false
	}
	queued := front.Value.(*queuedEvent)
	q.taken = queued.number
	e := queued.Event
	if e.Kind == Message {
		q.bytes -= len(queued.Body)
		e.Form, e.Body, queued.Body = roomwire.NextMessage(queued.Body)
		q.bytes += len(queued.Body)
	}
	if len(queued.Body) == 0 {
		q.remove(front)
	}
	return e, true
}

func (q *Queue) remove(element *list.Element) {
	e := q.events.Remove(element).(*queuedEvent)
	q.bytes -= e.size()
	if slot, supersedes := e.memberSlot(); supersedes && q.latest[slot] == element {
		delete(q.latest, slot)
	}
	*e = queuedEvent{}
	spareEvents.Put(e)
}

func (q *Queue) discard(unwanted func(Kind) bool) {
	for element := q.events.Front(); element != nil; {
		next := element.Next()
		if unwanted(element.Value.(*queuedEvent).Kind) {
			q.remove(element)
		}
		element = next
	}
}
