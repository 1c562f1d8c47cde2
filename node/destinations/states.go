package destinations

import (
	"slices"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// Matcher returns a function that reports whether a destination matches a name or pattern. The empty pattern matches
// all.
func (r *Resolver) Matcher(pattern string) (func(address.Destination) bool, error) {
	if pattern == "" {
		return func(address.Destination) bool { return true }, nil
	}
	rules := r.rules.Load()
	wanted, err := r.parse(rules.transports[Native], pattern)
	if err != nil {
		return nil, err
	}
	return func(d address.Destination) bool {
		sameType := wanted.Routing == address.Unrouted || wanted.Routing == d.Routing
		return sameType && rules.syntax.Covers(wanted.Name, d.Name)
	}, nil
}

// States returns the states of the queues, topics and subscriptions that match a pattern and that a user may browse.
func (r *Resolver) States(pattern string, user *User) (all []broker.State, err error) {
	matches, err := r.Matcher(pattern)
	if err != nil {
		return nil, err
	}
	for _, s := range r.broker.States() {
		if matches(s.At) && r.Authorize(user, Browse, s.At) == nil {
			all = append(all, s)
		}
	}
	return all, nil
}

// AuthorizeTopics is Authorize for a subscription to these topics and patterns. A subscription without any, such as an
// MQTT session without filters, may hold messages of any topic, and so needs the permission for all topics.
func (r *Resolver) AuthorizeTopics(u *User, use Use, topics []string) error {
	if len(topics) == 0 {
		topics = []string{string(r.Syntax().Any)}
	}
	if slices.ContainsFunc(topics, func(name string) bool { return r.Authorize(u, use, Topic(name)) != nil }) {
		return refuse(address.NotAuthorized, string(use))
	}
	return nil
}

// Topic returns the local topic or pattern with a canonical name.
func Topic(name string) address.Destination {
	return address.Destination{Routing: address.Multicast, Name: name}
}
