// Package queuelist finds the queues, topics and subscriptions that a user may browse, for the listings of all
// protocols.
package queuelist

import (
	"cmp"
	"strings"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/queuestats"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// MQTTShare is the broker.ID.Protocol of MQTT's shared subscriptions. It is part of the stored format.
const MQTTShare = "share"

// A Row is a queue, a topic, or one topic of a subscription.
type Row struct {
	message.DestinationState
	Figures queuestats.Figures
	Key     string // orders the rows by name, and never changes
}

// A Viewer is a user who looks at a broker.
type Viewer struct {
	Broker   broker.Broker
	Resolver *destinations.Resolver
	User     *destinations.User
}

// Visit visits the rows that match a pattern. The rows of a subscription follow each other.
func (v Viewer) Visit(pattern string, visit func(Row)) error {
	matches, err := v.Resolver.Matcher(pattern)
	if err != nil {
		return err
	}
	wanted := func(at address.Destination) bool { return matches(at) && v.MayBrowse(at) }
	v.Broker.Local().VisitAddresses(wanted, func(r broker.Report) { visit(RowOf(r)) })
	for _, s := range v.Broker.Local().Subscriptions() {
		v.visitSubscription(s, wanted, visit)
	}
	return nil
}

// MayBrowse reports whether the viewer may see a queue, topic or pattern.
func (v Viewer) MayBrowse(at address.Destination) bool {
	return v.Resolver.Authorize(v.User, destinations.Browse, at) == nil
}

// FindSubscription returns the first row that the viewer may see of the subscription with a unique name.
func (v Viewer) FindSubscription(uniqueName string) (id broker.ID, first Row, found bool) {
	for _, s := range v.Broker.Local().Subscriptions() {
		if s.ID.UniqueName() != uniqueName {
			continue
		}
		v.visitSubscription(s, v.MayBrowse, func(row Row) {
			if !found {
				first = row
			}
			found = true
		})
		return s.ID, first, found
	}
	return id, first, false
}

// visitSubscription visits a row for each wanted topic of a subscription.
func (v Viewer) visitSubscription(s broker.SubscriptionState, wanted func(address.Destination) bool, visit func(Row)) {
	var id, user, client string
	for _, name := range s.Topics {
		at := destinations.Topic(name)
		if !wanted(at) {
			continue
		}
		if id == "" {
			id = s.ID.UniqueName()
			manages := v.Resolver.AuthorizeTopics(v.User, destinations.Manage, s.Topics) == nil
			user, client = OwnerOf(s, manages)
		}
		state := broker.State{
			At: at, Subscription: cmp.Or(s.ID.Name, s.ID.Owner), Waiting: s.Waiting, Held: s.Held,
			Consumers: s.Consumers,
		}
		row := RowOf(broker.Report{State: state, Figures: s.Figures})
		row.ID = id
		row.User = user
		row.Client = client
		row.Key += id
		visit(row)
	}
}

// RowOf returns the row of a queue or topic.
func RowOf(r broker.Report) Row {
	state := message.DestinationState{
		At: r.At.String(), Subscription: r.Subscription, Waiting: r.Waiting, Held: r.Held, Consumers: r.Consumers,
	}
	key := strings.Join([]string{r.At.Name, r.At.Routing.String(), r.At.Queue, r.Subscription, ""}, "\x00")
	return Row{state, r.Figures, key}
}

// OwnerOf returns a subscription's owner, but only to a client that manages the subscription. An MQTT shared
// subscription has no single owner.
func OwnerOf(s broker.SubscriptionState, manages bool) (user, client string) {
	if !manages || s.ID.Protocol == MQTTShare {
		return "", ""
	}
	return cmp.Or(s.ID.User, s.User), s.ID.Owner
}

// A Backlog sums the waiting messages of the rows of one Visit. A subscription counts once.
type Backlog struct {
	Waiting  int
	previous string
}

// Add counts a row.
func (b *Backlog) Add(row Row) {
	if row.ID == "" || row.ID != b.previous {
		b.Waiting += row.Waiting
	}
	b.previous = row.ID
}
