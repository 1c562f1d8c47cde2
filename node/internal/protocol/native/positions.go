package native

import (
	"context"
	"errors"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/topics"
	"github.com/hyroute/hyroute/runtime/address"
)

// isMirror reports whether this is a node's own service for non-durable subscriptions, whose broker has no publishers.
func (s *Service) isMirror() bool {
	_, mirrors := s.Topics.(*topics.Mirror)
	return mirrors
}

// checkMirrored refuses what a mirror cannot serve. Its broker does not know which destinations exist.
func checkMirrored(r *request) error {
	if !r.service.isMirror() || r.releases() {
		return nil
	}
	at, err := r.service.Resolver.Read(destinations.Native, r.At)
	if r.Do != "consume" || err != nil || at.Routing != address.Multicast || at.Temporary {
		return topics.ErrElsewhere
	}
	return nil
}

// takesPositions reports whether a new consumer's deliveries get positions. All other non-durable subscriptions are
// parked.
func takesPositions(r *request, from destinations.Resolution, scope *broker.Scope) bool {
	s := r.service
	able := s.Topics != nil && len(s.feeds) > 0 && r.Positions && r.Receipts && r.Concurrency == 1
	plain := !isShared(from) && from.Host == "" && !from.Temporary && r.Durable == "" && r.Pull == nil
	special := r.Observe || from.Parameters != "" || address.Hidden(from.Name)
	if !able || !plain || special {
		return false
	}
	whole := scope != nil && !scope.Narrowed
	refuses := s.Resolver.RefusesWhenFull(from.Name) // one that is catching up could refuse nobody
	continues := r.Place != nil && !s.isMirror()     // a reload may have changed the last two
	return whole && !refuses || continues
}

// openReading finds where a consumer with positions begins.
func openReading(r *request, cons *consumer, from destinations.Resolution) error {
	user := r.login.User()
	subscription, err := r.service.Topics.Open(topics.Request{
		Filter: from.Name, Pattern: from.Pattern, Consumer: r.To, User: user.ID(), Place: r.Place,
		Creates:  r.service.Resolver.Allows(user, "createAddress", from.Destination),
		Standing: r.login.Standing(),
	})
	if errors.Is(err, context.Canceled) {
		return auth.ErrDraining
	}
	if err == nil {
		cons.reading = &reading{cons: cons, subscription: subscription, filter: from.Name, moves: r.Moves}
		cons.reading.ranges = r.Ranges
	}
	return err
}

// collect binds the consumer's new subscription.
func (r *reading) collect(binding broker.Binding) (err error) {
	r.cursor, err = r.subscription.Hold.Collect(r.cons.queue, binding, r.ranges, r.scheduleUpdate)
	return err
}

// belongsElsewhere reports whether a reload has made the subscription one that may refuse publishers. r may be nil.
func (r *reading) belongsElsewhere() bool {
	return r != nil && r.cons.service.isMirror() && r.cons.service.Resolver.RefusesWhenFull(r.filter)
}
