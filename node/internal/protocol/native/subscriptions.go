package native

import (
	"fmt"
	"slices"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// Sessions is a protocol server whose subscriptions have state outside the broker, so only that server can delete them.
type Sessions interface {
	// Owns reports whether a subscription is one of the server's.
	Owns(id broker.ID) bool
	// DeleteSubscription works like the method of broker.Memory. It calls allow for each further topic that
	// the deletion would affect, and fails if allow returns an error.
	DeleteSubscription(id broker.ID, allow func(topic string) error) error
}

func (r *request) may(use destinations.Use, s broker.SubscriptionState) bool {
	return r.service.Resolver.AuthorizeTopics(r.login.User(), use, s.Topics) == nil
}

// changeSubscription serves purgeSubscription and deleteSubscription.
func (r *request) changeSubscription() (answer message.DestinationAnswer, err error) {
	if r.Limit < 0 || r.Limit > 0 && r.Do != "purgeSubscription" {
		return answer, fmt.Errorf("%s cannot have the limit %d", r.Do, r.Limit)
	}
	s, err := r.managedSubscription()
	if err != nil {
		return answer, err
	}
	answer.At = r.At
	if r.Do == "purgeSubscription" {
		answer.Count, err = r.service.Broker.Local().PurgeSubscription(s.ID, r.Limit)
	} else if err = r.deleteSubscription(s.ID); err == nil {
		answer.Count = s.Waiting + s.Held
	}
	if log := r.service.Logger; log != nil && (err == nil || answer.Count > 0) {
		log.Info("queue changed by a client", "operation", r.Do, "queue", answer.At, "messages", answer.Count,
			"user", r.login.User().ID(), "runtime", r.runtime.ID())
	}
	return answer, err
}

// managedSubscription finds the request's subscription. An ID can be guessed, so a missing subscription gets the same
// refusal as a forbidden one, unless the client may manage all topics.
func (r *request) managedSubscription() (s broker.SubscriptionState, err error) {
	all := r.service.Broker.Local().Subscriptions()
	i := slices.IndexFunc(all, func(s broker.SubscriptionState) bool { return s.ID.UniqueName() == r.At })
	if i >= 0 {
		s = all[i]
	}
	if !r.may(destinations.Manage, s) {
		r.login.ReportRefusal(r.At, string(destinations.Manage))
		return s, fmt.Errorf("%.80s does not exist, or collects a topic that you may not manage: %w", r.At,
			&address.DestinationError{Code: address.NotAuthorized, Detail: string(destinations.Manage)})
	}
	if i < 0 {
		return s, fmt.Errorf("%w: %.80s", broker.ErrNoAddress, r.At)
	}
	return s, nil
}

func (r *request) deleteSubscription(id broker.ID) error {
	if sessions := r.service.Sessions; sessions != nil && sessions.Owns(id) {
		return sessions.DeleteSubscription(id, func(topic string) error {
			err := r.service.Resolver.Authorize(r.login.User(), destinations.Manage, destinations.Topic(topic))
			if err != nil {
				return fmt.Errorf("the session is in a shared subscription: %w", err)
			}
			return nil
		})
	}
	return r.service.Broker.Local().DeleteSubscription(id)
}
