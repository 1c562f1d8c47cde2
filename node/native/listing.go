package native

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/message"
)

// Bounds on one answer to list or subscriptions.
const (
	maxListed    = 10_000
	maxPageBytes = 2 << 20
	rowOverhead  = 128 // bytes of field names and numbers
)

var errListTooLong = fmt.Errorf("more than %d rows match; use a narrower pattern, or upgrade the client", maxListed)

// A listing collects the rows of an answer, and keeps the page that was asked for.
type listing[T any] struct {
	page    *message.Page // nil for a client that does not use paging
	rows    []keyed[T]
	matches int
}

// A keyed is a row with its sort key. The key never changes, so a row that exists throughout a listing is on exactly
// one page.
type keyed[T any] struct {
	key  string
	size int
	row  T
}

// add adds a row if it passes the page's filters. user and client are the row's owner, or empty if the requesting
// client may not see the owner. size is the length of the row's other strings.
func (l *listing[T]) add(row T, user, client string, size int, key ...string) {
	p := l.page
	if p != nil && (p.User != "" && p.User != user || p.Client != "" && p.Client != client) {
		return
	}
	l.matches++
	if joined := strings.Join(key, "\x00"); p == nil || joined > string(p.After) {
		l.rows = append(l.rows, keyed[T]{joined, rowOverhead + size + len(user) + len(client), row})
	}
}

// finish returns the rows, and tells the answer where the next page starts.
func (l *listing[T]) finish(answer *message.DestinationAnswer) (rows []T, err error) {
	limit := maxListed
	room := maxPageBytes
	switch {
	case l.page == nil && len(l.rows) > maxListed:
		return nil, errListTooLong
	case l.page == nil:
	case l.page.Limit < 0:
		return nil, fmt.Errorf("page.limit must not be negative, got %d", l.page.Limit)
	default:
		limit = min(cmp.Or(l.page.Limit, limit), limit)
		answer.Count = l.matches
	}
	slices.SortFunc(l.rows, func(a, b keyed[T]) int { return strings.Compare(a.key, b.key) })
	for i, r := range l.rows {
		if l.page != nil && (i == limit || room <= 0) {
			answer.Next = []byte(l.rows[i-1].key)
			break
		}
		rows = append(rows, r.row)
		room -= r.size
	}
	return rows, nil
}

// list returns the queues, topics and subscriptions that the client may browse.
func (r *request) list() (message.DestinationAnswer, error) {
	answer, _, err := r.listAndSum()
	return answer, err
}

// ListAs serves a list for a client without a runtime. waiting counts the waiting messages of all pages.
func (s *Service) ListAs(
	login *auth.Login, pattern string, page message.Page,
) (answer message.DestinationAnswer, waiting int, err error) {
	s.start.Do(s.initialize)
	r := request{DestinationRequest: message.DestinationRequest{At: pattern, Page: &page}, service: s, login: login}
	return r.listAndSum()
}

func (r *request) listAndSum() (answer message.DestinationAnswer, waiting int, err error) {
	states, err := r.service.Resolver.States(r.At, r.login.User())
	if err != nil {
		return answer, 0, err
	}
	previous := "" // the rows of a subscription follow each other
	l := listing[message.DestinationState]{page: r.Page}
	add := func(s broker.State, id, user, client string) {
		if id == "" || id != previous {
			waiting += s.Waiting
		}
		previous = id
		row := message.DestinationState{
			At: s.At.String(), Subscription: s.Subscription, ID: id, User: user, Client: client,
			Waiting: s.Waiting, Held: s.Held, Consumers: s.Consumers,
		}
		l.add(row, user, client, len(row.At)+len(s.Subscription),
			s.At.Name, s.At.Routing.String(), s.At.Queue, s.Subscription, id)
	}
	hasIDs := r.service.subscriptions != nil
	for _, s := range states {
		if !hasIDs || s.Subscription == "" {
			add(s, "", "", "")
		}
	}
	if hasIDs {
		if err := r.visitSubscribedTopics(add); err != nil {
			return answer, 0, err
		}
	}
	answer.List, err = l.finish(&answer)
	return answer, waiting, err
}

// visitSubscribedTopics visits each topic of each subscription.
func (r *request) visitSubscribedTopics(visit func(s broker.State, id, user, client string)) error {
	matches, err := r.service.Resolver.Matcher(r.At)
	if err != nil {
		return err
	}
	for _, s := range r.service.subscriptions.Subscriptions() {
		var id, user, client string
		for _, name := range s.Topics {
			at := destinations.Topic(name)
			if !matches(at) || r.service.Resolver.Authorize(r.login.User(), destinations.Browse, at) != nil {
				continue
			}
			if id == "" {
				id = s.ID.UniqueName()
				user, client = ownerOf(s, r.may(destinations.Manage, s))
			}
			visit(broker.State{
				At: at, Subscription: cmp.Or(s.ID.Name, s.ID.Owner), Waiting: s.Waiting, Held: s.Held,
				Consumers: s.Consumers,
			}, id, user, client)
		}
	}
	return nil
}

// listSubscriptions returns the durable subscriptions for which the client may browse every topic, or manage every
// topic.
func (r *request) listSubscriptions() (answer message.DestinationAnswer, err error) {
	matches, err := r.service.Resolver.Matcher(r.At)
	if err != nil {
		return answer, err
	}
	matchesTopic := func(name string) bool { return matches(destinations.Topic(name)) }
	l := listing[message.SubscriptionState]{page: r.Page}
	topics := 0
	for _, s := range r.service.subscriptions.Subscriptions() {
		if !s.Durable || r.At != "" && !slices.ContainsFunc(s.Topics, matchesTopic) {
			continue
		}
		manages := r.may(destinations.Manage, s)
		if !manages && !r.may(destinations.Browse, s) {
			continue
		}
		topics += len(s.Topics)
		if r.Page == nil && topics > maxListed {
			return answer, errListTooLong
		}
		row := describeSubscription(s, manages)
		size := len(row.Name)
		for _, topic := range row.Topics {
			size += len(topic)
		}
		l.add(row, row.User, row.Client, size, row.ID)
	}
	answer.Subscriptions, err = l.finish(&answer)
	slices.SortFunc(answer.Subscriptions, message.SubscriptionState.Compare)
	return answer, err
}

func describeSubscription(s broker.SubscriptionState, manages bool) message.SubscriptionState {
	shown := message.SubscriptionState{
		ID: s.ID.UniqueName(), Protocol: s.ID.Protocol, Name: cmp.Or(s.ID.Name, s.ID.Owner), Topics: []string{},
		Waiting: s.Waiting, Held: s.Held, Consumers: s.Consumers,
	}
	for _, name := range s.Topics {
		shown.Topics = append(shown.Topics, destinations.Topic(name).String())
	}
	if s.ID.Protocol == mqttShare {
		shown.Protocol = destinations.MQTT
		shown.Name = "$share/" + s.ID.Owner
	}
	shown.User, shown.Client = ownerOf(s, manages)
	return shown
}

// ownerOf returns a subscription's owner, but only to a client that manages the subscription. An MQTT shared
// subscription has no single owner.
func ownerOf(s broker.SubscriptionState, manages bool) (user, client string) {
	if !manages || s.ID.Protocol == mqttShare {
		return "", ""
	}
	return cmp.Or(s.ID.User, s.User), s.ID.Owner
}
