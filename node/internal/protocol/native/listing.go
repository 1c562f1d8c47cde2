package native

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/paging"
	"github.com/hyroute/hyroute/node/internal/queuelist"
	"github.com/hyroute/hyroute/runtime/message"
)

// Bounds on one answer to list or subscriptions.
const (
	maxListed    = 10_000
	maxPageBytes = 2 << 20
	rowOverhead  = 128 // bytes of field names and numbers
)

var errListTooLong = fmt.Errorf("more than %d rows match; use a narrower pattern, or upgrade the client", maxListed)

// A listed is a row of an answer.
type listed[T any] struct {
	row  T
	size int // in bytes, roughly
}

// readPage returns the page that the request asks for, and tells the answer where the next one starts.
func readPage[T any](
	r *request, answer *message.DestinationAnswer, collect func(add func(string, listed[T])) error,
) (rows []T, err error) {
	wanted := cmp.Or(r.Page, &message.Page{}) // r.Page is nil for a client that does not use paging
	if wanted.Limit < 0 {
		return nil, fmt.Errorf("page.limit must not be negative, got %d", wanted.Limit)
	}
	listing := fmt.Sprintf("%s %q %q %q", r.Do, r.At, wanted.User, wanted.Client)
	query := paging.Query{
		Scope: paging.Scope{Viewer: r.login.User(), Listing: listing},
		After: string(wanted.After), Limit: min(cmp.Or(wanted.Limit, maxListed), maxListed),
	}
	page, err := paging.Read(&r.service.listings, query, func(add func(string, listed[T])) (struct{}, error) {
		return struct{}{}, collect(add)
	})
	switch {
	case err != nil:
		return nil, err
	case r.Page != nil:
		answer.Count = page.Total
	case page.More:
		return nil, errListTooLong
	}
	room := maxPageBytes
	for i, found := range page.Rows {
		if r.Page != nil && room <= 0 {
			page.Rows = page.Rows[:i]
			page.More = true
			break
		}
		rows = append(rows, found.Value.row)
		room -= rowOverhead + found.Value.size
	}
	if page.More {
		answer.Next = []byte(page.Next())
	}
	return rows, nil
}

// wantsOwner reports whether a row passes the page's filters. user and client are the row's owner, or empty if the
// requesting client may not see the owner.
func (r *request) wantsOwner(user, client string) bool {
	p := r.Page
	return p == nil || (p.User == "" || p.User == user) && (p.Client == "" || p.Client == client)
}

// list returns the queues, topics and subscriptions that the client may browse.
func (r *request) list() (answer message.DestinationAnswer, err error) {
	type item = listed[message.DestinationState]
	answer.List, err = readPage(r, &answer, func(add func(string, item)) error {
		viewer := queuelist.Viewer{Broker: r.service.Broker, Resolver: r.service.Resolver, User: r.login.User()}
		return viewer.Visit(r.At, func(row queuelist.Row) {
			if r.wantsOwner(row.User, row.Client) {
				size := len(row.At) + len(row.Subscription) + len(row.User) + len(row.Client)
				add(row.Key, item{row.DestinationState, size})
			}
		})
	})
	return answer, err
}

// listSubscriptions returns the durable subscriptions for which the client may browse every topic, or manage every
// topic.
func (r *request) listSubscriptions() (answer message.DestinationAnswer, err error) {
	answer.Subscriptions, err = readPage(r, &answer, r.collectSubscriptions)
	slices.SortFunc(answer.Subscriptions, message.SubscriptionState.Compare)
	return answer, err
}

func (r *request) collectSubscriptions(add func(string, listed[message.SubscriptionState])) error {
	matches, err := r.service.Resolver.Matcher(r.At)
	if err != nil {
		return err
	}
	matchesTopic := func(name string) bool { return matches(destinations.Topic(name)) }
	topics := 0
	for _, s := range r.service.Broker.Local().Subscriptions() {
		if !s.Durable || r.At != "" && !slices.ContainsFunc(s.Topics, matchesTopic) {
			continue
		}
		manages := r.may(destinations.Manage, s)
		if !manages && !r.may(destinations.Browse, s) {
			continue
		}
		topics += len(s.Topics)
		if r.Page == nil && topics > maxListed {
			return errListTooLong
		}
		row := describeSubscription(s, manages)
		size := len(row.Name) + len(row.User) + len(row.Client)
		for _, topic := range row.Topics {
			size += len(topic)
		}
		if r.wantsOwner(row.User, row.Client) {
			add(row.ID, listed[message.SubscriptionState]{row, size})
		}
	}
	return nil
}

func describeSubscription(s broker.SubscriptionState, manages bool) message.SubscriptionState {
	shown := message.SubscriptionState{
		ID: s.ID.UniqueName(), Protocol: s.ID.Protocol, Name: cmp.Or(s.ID.Name, s.ID.Owner), Topics: []string{},
		Waiting: s.Waiting, Held: s.Held, Consumers: s.Consumers,
	}
	for _, name := range s.Topics {
		shown.Topics = append(shown.Topics, destinations.Topic(name).String())
	}
	if s.ID.Protocol == queuelist.MQTTShare {
		shown.Protocol = destinations.MQTT
		shown.Name = "$share/" + s.ID.Owner
	}
	shown.User, shown.Client = queuelist.OwnerOf(s, manages)
	return shown
}
