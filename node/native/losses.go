package native

import (
	"cmp"
	"weak"

	"github.com/hyroute/hyroute/node/broker"
)

// revision returns message.DestinationAnswer.Revision, and has a passive client ask again when that changes.
func (cons *consumer) revision() uint64 {
	if !cons.ofTopic && !cons.ofTemporaryQueue() {
		return 0
	}
	losses := broker.LossesOf(cons.source)
	if losses == nil {
		return cons.epoch
	}
	if cons.passive {
		watcher := weak.Make(cons) // a durable subscription outlasts it
		losses.OnNext(func() {
			if cons := watcher.Value(); cons != nil {
				cons.service.schedule(cons.client.runtime, cons.announceRevision)
			}
		})
	}
	revision := cons.reachedRevision()
	previous := cons.toldRevision.Swap(revision)
	if revision != previous {
		cons.unmarkedRevision.Store(0)
	}
	return revision
}

func (cons *consumer) reachedRevision() uint64 {
	if cons.shared { // the consumers have no common place
		return broker.LossesOf(cons.source).Revision()
	}
	return broker.ReachedRevision(cons.source)
}

// announceRevision has the client ask again if the answer would have another revision.
func (cons *consumer) announceRevision() {
	revision := cons.reachedRevision()
	previous := cons.toldRevision.Swap(revision)
	if revision != previous {
		cons.unmarkedRevision.Store(revision) // the next delivery may arrive before that answer
		cons.client.recheck.request()
	}
}

// noteProgress follows the settling of deliveries, which may have been the last before a loss.
func (cons *consumer) noteProgress() {
	if cons.passive && cons.ofTopic && !cons.shared && broker.HasLossAhead(cons.source) {
		cons.announceRevision()
	}
}

// lossBefore returns message.DestinationDelivery.Revision. It is for Deliver.
func (cons *consumer) lossBefore(d *broker.Delivery) uint64 {
	if !cons.marksLosses {
		return 0
	}
	return cmp.Or(broker.LossBefore(d), cons.unmarkedRevision.Swap(0))
}

// missed returns message.DestinationAnswer.Missed. A client that does not confirm it counts as told by the revision.
func (cons *consumer) missed(revision uint64, confirms bool) bool {
	losses := broker.LossesOf(cons.source)
	if losses != nil && cons.ofTemporaryQueue() {
		return losses.Untold()
	}
	if losses == nil || !cons.durable {
		return false
	}
	if !confirms { // compat(0.7.0)
		losses.Told(revision)
	}
	return confirms && losses.Untold() && revision == losses.Revision()
}
