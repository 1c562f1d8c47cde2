package host

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/hyroute/hyroute/host/internal/queues"
	"github.com/hyroute/hyroute/runtime/message"
)

var errNoRequest = errors.New("the message has no ReplyTo, or no consumer has received it")

// Request sends a value, and returns the answer that a consumer gives with Delivered.Reply. It waits until the deadline
// of ctx, or else for 30 s, and then fails with NoAnswer. A request that no consumer has begun by then expires. It
// fails with ListenerFailed as soon as the request is given up, or its answer cannot be sent.
// Properties.ReplyTo and CorrelationID must be empty.
func (q Queue) Request(ctx context.Context, value any, given ...Properties) (*Delivered, error) {
	if q.err != nil {
		return nil, q.badName()
	}
	p := firstProperties(given)
	if p.ReplyTo != "" || p.CorrelationID != "" {
		return nil, badOption("request %s: ReplyTo and CorrelationID must be empty, because Request sets them", q.name)
	}
	request, body, err := q.encode(value, p)
	if err != nil {
		return nil, err
	}
	answer, err := q.runtime.layers.queues.Request(ctx, request, body)
	if err != nil {
		return nil, publicError(err)
	}
	return q.runtime.delivered(answer.Head, answer.Body, q.runtime.layers.queues.Replies()), nil
}

// Reply sends an answer to the message's ReplyTo, with its CorrelationID, or else its MessageID. It fails with
// BadAddress if there is no ReplyTo, but not if the caller has gone. A small answer to a temporary queue does not wait
// for the node, and its failure is a Warning.
func (d *Delivered) Reply(value any, given ...Properties) error {
	if d.runtime == nil || d.ReplyTo == "" {
		return &Error{Code: BadAddress, To: d.From, Err: errNoRequest}
	}
	err := d.reply(value, firstProperties(given))
	d.replies.Note(layerError(err))
	return err
}

func (d *Delivered) reply(value any, p Properties) error {
	to := d.runtime.Queue(d.ReplyTo).destination
	if strings.HasPrefix(strings.TrimPrefix(d.ReplyTo, "temp-"), "topic://") {
		to = d.runtime.Topic(d.ReplyTo).destination
	}
	if to.err != nil {
		return to.badName()
	}
	p.CorrelationID = cmp.Or(p.CorrelationID, d.CorrelationID, d.MessageID)
	request, body, err := to.encode(value, p)
	if err != nil {
		return err
	}
	return publicError(d.replies.Send(request, body))
}

// delivered returns a message that can be answered, if it asks for that.
func (r *Runtime) delivered(head *message.DestinationDelivery, body []byte, replies *queues.Replies) *Delivered {
	d := newDelivered(head, body)
	if d.ReplyTo != "" {
		d.runtime = r
		d.replies = replies
	}
	return d
}

func firstProperties(given []Properties) Properties {
	if len(given) == 0 {
		return Properties{}
	}
	return given[0]
}
