package native

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/nativewire"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// Bounds on the answer to peek.
const (
	maxPeeked     = 1000
	maxPeekedBody = 64 << 10
	maxPeekedSize = 2 << 20
)

// administer serves peek, purge and requeue.
func (r *request) administer() (answer message.DestinationAnswer, err error) {
	if r.Limit < 0 {
		return answer, fmt.Errorf("limit must not be negative, got %d", r.Limit)
	}
	use := destinations.Manage
	if r.Do == "peek" {
		use = destinations.Browse
	}
	queue, err := r.localQueue(r.At, use)
	if err != nil {
		return answer, err
	}
	answer.At = queue.String()
	if queue == r.service.Resolver.Settings(queue.Name).DeadLetter && !r.service.Broker.Has(queue) {
		return answer, nil // the dead-letter queue exists only once a message has failed
	}
	switch r.Do {
	case "peek":
		var messages []*broker.Message
		messages, answer.Count, err = r.service.Broker.Local().Peek(queue, min(cmp.Or(r.Limit, maxPeeked), maxPeeked))
		answer.Messages = preview(messages)
		return answer, err
	case "purge":
		answer.Count, err = r.service.Broker.Local().Purge(queue, r.Limit)
	default:
		answer.Count, err = r.requeue(queue)
	}
	if log := r.service.Logger; log != nil && answer.Count > 0 {
		log.Info("queue changed by a client", "operation", r.Do, "queue", answer.At, "messages", answer.Count,
			"user", r.login.User().ID(), "runtime", r.runtime.ID())
	}
	return answer, err
}

func (r *request) requeue(queue address.Destination) (moved int, err error) {
	o := broker.RequeueOptions{Limit: r.Limit, Allow: func(to address.Destination) error {
		return r.authorize(destinations.Send, to)
	}}
	if r.Target != "" {
		// A client that chooses the target could read the messages there, so it needs the browse permission.
		if err = r.authorize(destinations.Browse, queue); err != nil {
			return 0, err
		}
		if o.To, err = r.localQueue(r.Target, destinations.Send); err != nil {
			return 0, err
		}
		if _, err = r.resolve(o.To.String(), destinations.Send); err != nil { // creates the target, as a send would
			return 0, err
		}
	}
	return r.service.Broker.Local().Requeue(queue, o)
}

// localQueue reads the name of one queue of this node and checks the permission. It creates nothing.
func (r *request) localQueue(name string, use destinations.Use) (address.Destination, error) {
	read, err := r.service.Resolver.Read(destinations.Native, name)
	d := read.Destination
	d.Routing = cmp.Or(d.Routing, address.Anycast)
	switch {
	case err != nil:
		return d, err
	case read.Pattern:
		return d, fmt.Errorf("%s needs one queue, but %q is a pattern", r.Do, name)
	case d.Routing == address.Multicast && d.Queue == "":
		return d, fmt.Errorf("%s needs a queue, but %q is a topic", r.Do, name)
	case d.Host != "":
		return d, fmt.Errorf("%q is on another node; connect to that node", name)
	case d.Temporary:
		return d, errors.New("a temporary queue is private to the client that created it")
	}
	return d, r.authorize(use, d)
}

func (r *request) authorize(use destinations.Use, d address.Destination) error {
	if err := r.service.Resolver.Authorize(r.login.User(), use, d); err != nil {
		r.login.ReportRefusal(d.String(), string(use))
		return fmt.Errorf("%s: %w", d, err)
	}
	return nil
}

// preview returns as many of the messages as fit in one answer.
func preview(messages []*broker.Message) (shown []message.QueuedMessage) {
	size := 0
	for _, m := range messages {
		body := m.Body[:min(len(m.Body), maxPeekedBody)]
		size += nativewire.HeadSize(m) + len(body)
		if size > maxPeekedSize && len(shown) > 0 {
			break
		}
		shown = append(shown, fit(message.QueuedMessage{
			User: m.User, Size: len(m.Body), Body: body, Properties: nativewire.Properties(m),
		}, m))
	}
	return shown
}
