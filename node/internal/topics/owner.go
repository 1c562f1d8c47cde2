package topics

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

// defaultExpiry covers two minutes offline, and the client's pause before its next dial.
const defaultExpiry = 150 * time.Second

// longestLag is the most by which a node's lag extends an absence.
const longestLag = time.Minute

// Expiry returns how long a non-durable subscription outlasts its connection.
func Expiry(r *destinations.Resolver) time.Duration {
	return cmp.Or(r.Limits().SubscriptionExpiry, defaultExpiry)
}

// An Owner opens the histories of the queue owner's broker. It is safe for concurrent use.
type Owner struct {
	Broker   broker.Broker
	Resolver *destinations.Resolver
	Auth     *auth.Authenticator
	Budget   *budget.Budget
	Late     func(since time.Time) time.Duration // see broker.Absence

	voided voidedTickets
}

// Open implements Source. The caller has resolved the filter, and adds the retained messages.
func (o *Owner) Open(r Request) (*Subscription, error) {
	hold, err := o.Broker.Local().HoldHistory(r.Filter, r.Pattern, r.User)
	if err != nil {
		return nil, err
	}
	s := &Subscription{Hold: hold, consumer: r.Consumer}
	s.History, s.Secret = hold.History()
	s.Terms = terms{Serial: rand.Uint64(), Start: hold.Position(), Issued: time.Now().UnixMilli()}
	if earlier, genuine := termsOf(s, &r); genuine {
		s.Resumed = o.resume(hold, earlier, &r)
		hold.Pin(earlier.Serial, broker.Progress{}, broker.Absence{})
		if s.Resumed {
			s.Terms.Serial = earlier.Serial
			s.Terms.Start = r.Place.After
		}
		if s.Resumed && earlier.Owed {
			s.Retained = hold.RetainedBefore(earlier.Start)
		}
	}
	hold.MoveTo(s.start(&r))
	serial := s.Terms.Serial
	s.end = func(absence broker.Absence) {
		hold.Pin(serial, hold.Progress(), absence)
		hold.Release()
	}
	s.void = func() { o.void(serial) }
	return s, nil
}

func (o *Owner) void(serial uint64) { o.voided.add(serial, Expiry(o.Resolver)+longestLag) }

// termsOf reads the ticket of a request, if that was issued to its subscriber for this history.
func termsOf(s *Subscription, r *Request) (t terms, genuine bool) {
	if r.Place == nil || r.Place.History != s.History {
		return t, false
	}
	return readTicket(r.Place.Ticket, s.Secret, r.Consumer, r.Standing)
}

// resume reports whether the subscriber may continue at its place, and the history has all that it has missed.
func (o *Owner) resume(hold *broker.Hold, t terms, r *Request) bool {
	if r.Place.After < t.Start || o.voided.has(t.Serial) || o.outlivedToken(t) {
		return false
	}
	published, complete := hold.Rewind(broker.Progress{After: r.Place.After, Handled: r.Place.Handled})
	if !complete {
		return false
	}
	// Going back at least one absence hides from a subscriber without the permission whether anything was published.
	since := min(published.UnixMilli(), time.Now().Add(-Expiry(o.Resolver)).UnixMilli())
	return o.permittedSince(time.UnixMilli(max(since, t.Issued)), r)
}

// outlivedToken reports whether more than an absence has passed since the token of a ticket expired.
func (o *Owner) outlivedToken(t terms) bool {
	expired := time.UnixMilli(t.Expires)
	over := time.Since(expired) - Expiry(o.Resolver)
	return t.Expires != 0 && over > 0 && over > o.Late(expired)
}

func (o *Owner) permittedSince(since time.Time, r *Request) bool {
	login := func() (*auth.Login, error) {
		consumer, err := address.Parse(r.Consumer)
		if err != nil {
			return nil, err
		}
		return o.Auth.Runtime(consumer.Entity())
	}
	allowed := func(u *destinations.User) bool { return o.Resolver.Allows(u, destinations.Consume, topicOf(r.Filter)) }
	return o.Auth.AllowedSince(since, login, allowed)
}

// absence begins now.
func (o *Owner) absence(length time.Duration) broker.Absence {
	return broker.Absence{Since: time.Now(), For: length, Late: o.Late}
}

func topicOf(name string) address.Destination {
	return address.Destination{Routing: address.Multicast, Name: name}
}
