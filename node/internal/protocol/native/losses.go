package native

import (
	"cmp"
	"maps"
	"sync/atomic"
	"weak"

	"github.com/hyroute/hyroute/node/broker"
)

// A lossReporter tells a consumer's client of the messages that it may have missed.
type lossReporter struct {
	cons     *consumer
	marks    bool          // the first delivery behind a loss says so
	told     atomic.Uint64 // the latest revision that an answer had, or that the client was asked to fetch
	unmarked atomic.Uint64 // the revision for the next delivery
}

// revision returns message.DestinationAnswer.Revision, and has a passive client ask again when that changes.
func (l *lossReporter) revision() uint64 {
	cons := l.cons
	if !cons.ofTopic && !cons.ofTemporaryQueue {
		return 0
	}
	losses := cons.source.Losses()
	if losses == nil {
		return cons.epoch
	}
	if cons.passive {
		watcher := weak.Make(cons) // a durable subscription outlasts it
		losses.OnNext(func() {
			if cons := watcher.Value(); cons != nil {
				cons.service.schedule(cons.client.runtime, cons.losses.announceRevision)
			}
		})
	}
	revision := l.reachedRevision()
	previous := l.told.Swap(revision)
	if revision != previous {
		l.unmarked.Store(0)
	}
	return revision
}

func (l *lossReporter) reachedRevision() uint64 {
	cons := l.cons
	if cons.shared { // the consumers have no common place
		return cons.source.Losses().Revision()
	}
	return cons.source.ReachedRevision()
}

// announceRevision has the client ask again if the answer would have another revision.
func (l *lossReporter) announceRevision() {
	revision := l.reachedRevision()
	previous := l.told.Swap(revision)
	if revision != previous {
		l.unmarked.Store(revision) // the next delivery may arrive before that answer
		l.cons.client.recheck.request()
	}
}

// noteProgress follows the settling of deliveries, which may have been the last before a loss.
func (l *lossReporter) noteProgress() {
	cons := l.cons
	if cons.passive && cons.ofTopic && !cons.shared && cons.source.HasLossAhead() {
		l.announceRevision()
	}
}

// noteRecreated records that the node had forgotten the consumer's temporary queue, with whatever was sent to it.
func (l *lossReporter) noteRecreated() {
	if losses := l.cons.source.Losses(); losses != nil && l.cons.ofTemporaryQueue {
		losses.Revise()
	}
}

// lossBefore returns message.DestinationDelivery.Revision. It is for Deliver.
func (l *lossReporter) lossBefore(d *broker.Delivery) uint64 {
	if !l.marks {
		return 0
	}
	return cmp.Or(d.LossBefore(), l.unmarked.Swap(0))
}

// missed returns message.DestinationAnswer.Missed. A client that does not confirm it counts as told by the revision.
func (l *lossReporter) missed(revision uint64, confirms bool) bool {
	cons := l.cons
	losses := cons.source.Losses()
	if losses != nil && cons.ofTemporaryQueue {
		return losses.Untold()
	}
	if losses == nil || !cons.durable {
		return false
	}
	if !confirms { // a peer node
		losses.Told(revision)
	}
	return confirms && losses.Untold() && revision == losses.Revision()
}

// lossMarks has, by pending delivery, the revision of a loss before it.
type lossMarks map[uint64]uint64

// add records a revision unless it is 0, and forgets those of settled deliveries.
func (m *lossMarks) add(number, revision uint64, pending map[uint64]*broker.Delivery) {
	if revision == 0 {
		return
	}
	if *m == nil {
		*m = lossMarks{}
	}
	maps.DeleteFunc(*m, func(earlier, _ uint64) bool { return pending[earlier] == nil })
	(*m)[number] = revision
}
