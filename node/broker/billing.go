package broker

import (
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// quotaSize returns the bytes that a message counts against a user's storage quota.
func (m *Message) quotaSize() int { return m.cost() + deliveryOverhead }

func (binding *activeBinding) quotaSize() int {
	return binding.cost + queueOverhead + 2*len(binding.queue.label)
}

// bindingQuotaKey returns who pays for a binding of q. Only durable subscriptions and named queues are charged; other
// subscriptions count against the limits of their connection.
func bindingQuotaKey(q *queue, owner string) journal.QuotaKey {
	if q.id == (ID{}) && q.destination.Queue == "" || q.transient {
		return journal.QuotaKey{}
	}
	return journal.QuotaKey{User: owner, Receiver: true}
}

// subscribed reports whether a message is in a queue because somebody other than its sender asked for it: the queue is
// a subscription, is temporary, or is a named queue that got the message from its topic.
func subscribed(queue address.Destination, m *Message) bool {
	return queue.Routing == address.Unrouted || queue.Temporary || queue.Queue != "" && m.To.Queue == ""
}

// billing decides whose storage quota a queue's messages count against.
type billing struct {
	q           *queue
	owner       string         // the user of a subscription, named queue or temporary queue
	configured  bool           // the queue is a named queue from the configuration, so senders pay
	recentUsage *journal.Usage // the usage that the last message was charged to; saves a lookup
}

func newBilling(q *queue) billing { return billing{q: q} }

func (bi *billing) user() string           { return bi.owner }
func (bi *billing) recent() *journal.Usage { return bi.recentUsage }
func (bi *billing) chargeSenders()         { bi.configured = true }

func (bi *billing) charge(quotaKey journal.QuotaKey, m *Message) *journal.Usage {
	bi.recentUsage = bi.q.resources.admission.Quotas.Charge(quotaKey, m.quotaSize(), bi.recentUsage)
	return bi.recentUsage
}

// quotaKeyOf returns the storage quota that m counts against: that of the queue's owner for messages that it subscribed
// to, and otherwise the sender's. A dead letter from a subscription counts against none. A subscriber therefore cannot
// use up a sender's quota by not reading, or by rejecting messages. The queue's lock must be held.
func (bi *billing) quotaKeyOf(m *Message) journal.QuotaKey {
	if subscribed(bi.q.destination, m) && !bi.configured {
		return journal.QuotaKey{User: bi.owner, Receiver: true}
	}
	for f := m.failure; f != nil; f = f.original.failure {
		if subscribed(f.queue, f.original) {
			return journal.QuotaKey{}
		}
	}
	return journal.QuotaKey{User: m.User}
}

func (bi *billing) setOwner(user string) {
	if user != "" {
		bi.q.mu.Lock()
		defer bi.q.mu.Unlock()
		bi.owner = user
	}
}
