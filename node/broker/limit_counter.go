package broker

import (
	"cmp"
	"errors"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// A limitCounter counts waiting and unacknowledged messages against an address's limits. Its queue's lock guards it.
type limitCounter struct {
	settings       Settings
	messages, size int
	burst          *burst // nil unless the limits were reached at the last event
}

// The default limits. They do not apply to messages that are stored on disk.
const (
	defaultMessages = 100_000
	defaultBytes    = 64 << 20
)

func (s Settings) withDefaults() Settings {
	if s.Messages == 0 {
		s.Messages = defaultMessages
		s.defaultMessages = true
	}
	if s.Bytes == 0 {
		s.Bytes = defaultBytes
		s.defaultBytes = true
	}
	return s
}

// withoutDefaults undoes withDefaults.
func (s Settings) withoutDefaults() Settings {
	if s.defaultMessages {
		s.Messages = 0
		s.defaultMessages = false
	}
	if s.defaultBytes {
		s.Bytes = 0
		s.defaultBytes = false
	}
	return s
}

// A charge records what a message takes from its queue's limits and from the memory budget while it is in a queue.
type charge struct {
	limits     *limitCounter  // nil once the charge is released
	share      *sharedBody    // nil if cost includes the message itself
	usage      *journal.Usage // the paying user's storage usage; may be nil
	size, cost int
	lent       bool // the cost is outside the budget: see maxLent
	absent     bool // an absence has taken the charge over
	heldSince  tick // when a consumer got the delivery; only here does it not make each Delivery larger
}

// NearLimit reports whether the delivery's subscription has used a noticeable part of its topic's limits. It may be
// called only in Receiver.Deliver.
func (d *Delivery) NearLimit() bool {
	l := d.charge.limits
	return l == nil || l.messages > l.settings.Messages/64 || l.size > l.settings.Bytes/64
}

// refund frees the memory of a charge.
func (c charge) refund(res *resources) {
	if c.lent {
		res.lent.Add(-int64(c.cost))
	} else {
		res.budget.Release(budget.Messages, c.cost)
	}
}

func (q *queue) countDrop(why drops.Reason, m *Message) {
	if q.resources.journal.Err() != nil {
		return // the journal has stopped, so the message is still stored
	}
	if why == drops.Deleted && q.cursor.isLeaving() {
		return // the history still has it
	}
	if why == drops.QueueFull || why == drops.MemoryLimit || why == drops.StorageLimit || why == drops.Undeliverable {
		q.resources.dropped.Add(1)
	}
	q.losses.record(why)
	q.resources.drops.Add(why, cmp.Or(q.label, m.To.Name), 1)
}

// errOffline means that a subscription without an active consumer did not keep a QoS 0 message.
var errOffline = errors.New("broker: the subscriber is offline")

// dropReason classifies an error of target.offer.
func dropReason(err error) drops.Reason {
	switch {
	case errors.Is(err, errOffline):
		return drops.Offline
	case errors.Is(err, budget.ErrExceeded):
		return drops.MemoryLimit
	case errors.Is(err, ErrStorageQuota):
		return drops.StorageLimit
	case errors.Is(err, ErrFull):
		return drops.QueueFull
	}
	return drops.Deleted
}
