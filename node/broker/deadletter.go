package broker

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/runtime/address"
)

// A deadLetter is a failed message in transit from its queue to the dead-letter address.
type deadLetter struct {
	delivery *Delivery
	from     *queue
	to       address.Destination // the dead-letter address
	reason   string
}

// failure records where a dead letter came from. Requeue trusts only this, because any sender can write the headers.
type failure struct {
	original     *Message
	queue        address.Destination // zero for a subscription
	subscription ID                  // zero unless the queue was a named subscription
	filter       string              // the filter of the binding that matched, if any
}

func (h Header) describesFailure() bool {
	return h.Key == OriginalAddress || h.Key == OriginalQueue || h.Key == DeadLetterReason
}

// failureHeaders returns the headers of a dead letter and their types. The added ones replace any that the original has
// from an earlier failure or from its sender.
func failureHeaders(original *Message, added []Header) (headers []Header, types []PropertyType) {
	headers = make([]Header, 0, len(original.Headers)+len(added))
	for i, h := range original.Headers {
		if !h.describesFailure() {
			headers = append(headers, h)
			if i < len(original.Types) {
				types = append(types, original.Types[i])
			}
		}
	}
	return append(headers, added...), types
}

// headerHistory returns the sender's headers followed by those that each failure added, and the types of the sender's
// headers. The journal stores headers in this form, so that Requeue can restore the original message.
func headerHistory(m *Message) ([]Header, []PropertyType) {
	if m.failure == nil {
		return m.Headers, m.Types
	}
	earlier, types := headerHistory(m.failure.original)
	return slices.Concat(earlier, m.Headers[slices.IndexFunc(m.Headers, Header.describesFailure):]), types
}

// GivenUp describes a message that gets no further attempt.
type GivenUp struct {
	Message  *Message
	Reason   string // see Delivery.Explain
	Rejected bool   // its consumer has said so, whatever attempts were left
}

// WatchGivenUp calls watch for each message that is given up, whether or not a dead-letter address takes it. watch must
// not block or call the broker.
func (b *Memory) WatchGivenUp(watch func(GivenUp)) { b.resources().givenUp.Store(&watch) }

// add takes a message that has failed permanently. If add returns a dead letter, the caller must call its move method
// after unlocking the queue. Until then the message still counts against the queue's limits, like one that a consumer
// holds.
func (f *failedMessages) add(d *Delivery, how Outcome) *deadLetter {
	d.givenUp = true
	if watch := f.q.resources.givenUp.Load(); watch != nil {
		(*watch)(GivenUp{Message: d.Message, Reason: d.Reason(), Rejected: how == Rejected})
	}
	to, ok := f.target(d)
	if !ok {
		f.q.capacity.discard(d, drops.Undeliverable)
		return nil
	}
	letter := &deadLetter{delivery: f.q.unacked.renew(d), from: f.q, to: to, reason: d.Reason()}
	_, full := f.parked[to]
	remote := f.q.resources.forwardLetter != nil // the caller must not wait for another node
	if full || remote {
		f.parkForRetry(letter)
		return nil
	}
	f.moving++
	return letter
}

// addParked is add for a caller that cannot unlock the queue.
func (f *failedMessages) addParked(d *Delivery) {
	if letter := f.add(d, Returned); letter != nil {
		f.moving--
		f.parkForRetry(letter)
	}
}

// move sends a dead letter to its dead-letter address. If there is no room, the message stays in its queue for a retry.
func (letter *deadLetter) move() {
	q := letter.from
	err := letter.forward()
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.failed.conclude(letter, err) {
		q.failed.parkForRetry(letter)
	}
}

// conclude handles the result of forward, and reports whether the dead letter has left its queue. The message stays
// only if the dead-letter address was full.
func (f *failedMessages) conclude(letter *deadLetter, err error) (left bool) {
	f.moving--
	switch {
	case err == nil:
		f.q.capacity.release(letter.delivery)
		f.q.resources.deadLettered.Add(1)
		f.countMove(letter.to)
	case !errors.Is(err, ErrFull) || f.q.deleted:
		f.q.capacity.discard(letter.delivery, drops.Undeliverable)
	default:
		return false
	}
	return true
}

// forward sends a copy of a dead letter to its dead-letter address, with headers that say where it came from.
func (letter *deadLetter) forward() error {
	ts := letter.from.tables
	q := letter.from
	to := letter.to
	original := letter.delivery.Message
	name := cmp.Or(q.destination.Queue, q.destination.Name)
	if q.id != (ID{}) {
		name = q.id.Owner + "/" + q.id.Name
	}
	m := *original
	added := []Header{{OriginalAddress, m.To.String()}, {OriginalQueue, name}}
	if letter.reason != "" {
		added = append(added, Header{DeadLetterReason, letter.reason})
	}
	m.Headers, m.Types = failureHeaders(original, added)
	m.To = to
	m.Retain = false
	m.Mandatory = false
	m.LastWill = false
	m.LastValue = ""
	m.Expires = time.Time{}
	m.failure = &failure{original: original, queue: q.destination, subscription: q.id}
	if matched := letter.delivery.Matched; len(matched) > 0 {
		m.failure.filter = matched[0].Filter
	}
	if ts.forwardLetter != nil {
		return ts.forwardLetter(&m)
	}
	// A movedLetter bypasses the memory budget, which is allowed in three cases. The move may free the original: no
	// other queue shares its body, and the budget is not exceeded without it. The restored backlog may already exceed
	// the budget, so that no message would fit. Or the node is durable, and can page messages out.
	how := newMessage
	paid := letter.delivery.charge
	frees := paid.share == nil && ts.budget.Used()-int64(paid.cost) <= ts.budget.Limit()
	overdraft := ts.budget.InOverdraft() // the node restarted with a lower limit than its backlog needs
	if frees || overdraft || ts.journal != nil {
		how = movedLetter
	}
	if err := ts.ensureAddress(to); err != nil {
		return err
	}
	err := ts.send(to, &m, how)
	if err == nil && overdraft {
		// The copy belongs to the backlog, so it must not use up the memory that is left for clients.
		ts.budget.ExtendOverdraft(m.cost() + deliveryOverhead + storedOverhead)
	}
	return err
}

// The first and the longest pause before a queue retries a full dead-letter queue. The pause doubles after each
// refusal.
const (
	firstRetryPause = time.Millisecond
	maxRetryPause   = 250 * time.Millisecond
)

// parkedMark is the value of Delivery.backoff while a dead letter is parked: it waits, with no timer of its own, for
// room in the dead-letter queue. Removing the delivery from the backlog sets the field to nil.
var parkedMark = &time.Timer{}

// failedMessages moves a queue's dead letters. A dead letter that finds no room is parked in its queue. There it counts
// as a waiting message, and can be browsed, purged and moved, but is not delivered.
type failedMessages struct {
	q      *queue
	parked map[address.Destination][]*deadLetter // by dead-letter address, in order
	moving int                                   // dead letters that are being forwarded while the queue is unlocked

	retrying int    // those of them that were parked, and so still count as waiting
	moved    uint64 // the dead letters that have been forwarded

	movedTo *address.Destination // where the latest of them went; nil before the first
}

func newFailedMessages(q *queue) failedMessages { return failedMessages{q: q} }

func (f *failedMessages) inTransit() int { return f.moving }

func (f *failedMessages) inRetry() int { return f.retrying }

func (f *failedMessages) movedCount() uint64 { return f.moved }

func (f *failedMessages) latestTarget() *address.Destination { return f.movedTo }

func (f *failedMessages) countMove(to address.Destination) {
	f.moved++
	if f.movedTo == nil || *f.movedTo != to {
		f.movedTo = new(to)
	}
}

// target returns the dead-letter address of a delivery, and whether it has one.
func (f *failedMessages) target(d *Delivery) (address.Destination, bool) {
	to := d.charge.limits.settings.DeadLetter
	return to, to != (address.Destination{}) && keyOf(to) != keyOf(f.q.destination)
}

// parkForRetry parks a dead letter in its queue, behind the others for the same address, and schedules a retry.
func (f *failedMessages) parkForRetry(letter *deadLetter) {
	f.q.backlog.park(letter.delivery)
	recordDelivery(f.q, letter.delivery, 0)
	if f.parked == nil {
		f.parked = map[address.Destination][]*deadLetter{}
	}
	if _, retrying := f.parked[letter.to]; !retrying {
		f.retryLater(letter.to, firstRetryPause)
	}
	f.parked[letter.to] = append(f.parked[letter.to], letter)
}

func (f *failedMessages) retryLater(to address.Destination, pause time.Duration) {
	time.AfterFunc(pause, func() {
		for {
			switch moved, more := f.retry(to); {
			case !more:
				return
			case !moved:
				f.retryLater(to, min(2*pause, maxRetryPause))
				return
			}
			pause = firstRetryPause
		}
	})
}

// retry forwards the first parked dead letter for an address. moved reports whether it left the queue; more is false if
// there was none to forward.
func (f *failedMessages) retry(to address.Destination) (moved, more bool) {
	q := f.q
	res := f.q.resources
	res.journal.Begin()
	defer res.journal.Release()
	q.mu.Lock()
	defer q.mu.Unlock()
	letters := f.parked[to]
	first := slices.IndexFunc(letters, func(l *deadLetter) bool { return l.delivery.backoff != nil })
	if first < 0 { // all remaining ones were purged or have expired
		delete(f.parked, to)
		return false, false
	}
	clear(letters[:first])
	letter := letters[first]
	f.parked[to] = letters[first:]
	q.backlog.take(letter.delivery)
	letter.delivery = q.unacked.renew(letter.delivery)
	f.moving++
	f.retrying++
	q.mu.Unlock()
	err := letter.forward()
	q.mu.Lock()
	f.retrying--
	moved = f.conclude(letter, err)
	if !moved {
		q.backlog.park(letter.delivery)
	} else {
		loaderWaited := q.loader.settled()
		if loaderWaited {
			q.dispatcher.update()
		}
	}
	return moved, true
}
