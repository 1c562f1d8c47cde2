package destinations

import (
	"github.com/hyroute/hyroute/runtime/address"
)

// meansQueueOfTopic reports whether ADDRESS::QUEUE means a queue of the topic ADDRESS, although the client has not
// called it a topic. Clients such as JMS state the type of QUEUE. Creating a queue ADDRESS for them would give them no
// messages, and would make the bare name ambiguous for the topic's publishers.
//
// A queue's own named queue comes first, because it may hold messages. Manage takes a name literally, so that a
// repeated deletion cannot reach the topic's queue.
func (r *Resolver) meansQueueOfTopic(rules *rules, request *Request, d address.Destination) bool {
	if d.Queue == "" || d.Routing == address.Multicast || d.Temporary || request.Use == Manage {
		return false
	}
	has := func(routing address.Routing, queue string) bool {
		candidate := address.Destination{Routing: routing, Name: d.Name, Queue: queue}
		return request.User.knows(candidate, rules.syntax) && r.broker.Has(candidate)
	}
	switch {
	case has(address.Anycast, d.Queue):
		return false
	case has(address.Multicast, d.Queue):
		return true
	case d.Routing == address.Unrouted:
		return false // the rules for bare names decide
	}
	topic := address.Destination{Routing: address.Multicast, Name: d.Name}
	return has(address.Multicast, "") && !r.broker.Local().Abandoned(topic) && !has(address.Anycast, "")
}
