package host

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/hyroute/hyroute/host/internal/cborvalue"
	"github.com/hyroute/hyroute/host/internal/queues"
	"github.com/hyroute/hyroute/internal/hostopts"
	"github.com/hyroute/hyroute/internal/mqttspelling"
	"github.com/hyroute/hyroute/internal/sendbatch"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

const cborType = "application/cbor"

// Properties are the options and metadata of a message to a queue or topic. All are optional.
type Properties struct {
	ContentType   string            // a media type; empty: application/json, unless the value is a string or []byte
	Headers       map[string]string // application headers
	ReplyTo       string            // the queue or topic for replies
	CorrelationID string
	TTL           time.Duration // time to live; 0: unlimited
	Group         string        // all messages of a group go to one consumer, while it is attached
	LastValue     string        // in a last-value queue, replaces the waiting message with the same LastValue
	Retain        bool          // the topic keeps the message for later subscribers

	// Values are headers with a type: string, bool, or any integer or float. They replace Headers of the same name.
	Values    map[string]any
	Priority  *int          // 0 to 9, as in new(9); higher ones are delivered first; nil means 4
	Delay     time.Duration // time until it may be delivered
	MessageID string        // JMSMessageID; the node neither sets it nor checks it for duplicates
	Type      string        // JMSType
	Timestamp time.Time     // JMSTimestamp
}

// Delivered is a message from a queue or topic.
type Delivered struct {
	From        string          // the full name of the queue or topic
	User        string          // the sender's verified user; empty if anonymous
	Info        json.RawMessage // the claim info that the sender's token had, or nil
	Body        []byte
	Redelivered bool // a consumer had it before, and may have handled it
	Properties       // without TTL, Delay and Values
	// Values has every header with its type: string, bool, int8, int16, int, int64, float32 or float64. It is separate
	// from Properties.Values, which would override changes to Headers when Properties are passed on to another send.
	Values map[string]any

	text bool
	// These send the Reply, and are nil without ReplyTo.
	runtime *Runtime
	replies *queues.Replies
}

// IsText reports whether the sender has marked the body as text.
func (d *Delivered) IsText() bool { return d.text }

// IsCBOR reports whether the content type is application/cbor.
func (d *Delivered) IsCBOR() bool {
	mediaType, _, _ := strings.Cut(d.ContentType, ";")
	return strings.EqualFold(strings.TrimSpace(mediaType), cborType)
}

// Text returns the body as a string.
func (d *Delivered) Text() string { return string(d.Body) }

// JSON parses the body as JSON into v. A CBOR body is converted first, as in Message.JSON.
func (d *Delivered) JSON(v any) error {
	if d.IsCBOR() {
		return cborAsJSON(d.Body, v)
	}
	return json.Unmarshal(d.withoutBOM(), v)
}

func (d *Delivered) withoutBOM() []byte { return bytes.TrimPrefix(d.Body, []byte("\uFEFF")) }

// Decode reads a JSON or CBOR body into v, as Message.Decode does.
func (d *Delivered) Decode(v any) error {
	if d.IsCBOR() {
		return cborvalue.Unmarshal(d.Body, v)
	}
	return unmarshalExactly(d.withoutBOM(), v)
}

// ConsumeOptions configure a consumer. The zero value works.
type ConsumeOptions struct {
	// Durable names a subscription that collects messages while the runtime is offline. The subscription belongs to the
	// runtime's key, so it needs Options.Store or Options.Key.
	Durable string
	// Credit is a fixed number of messages to prefetch, up to 4,096. With 0 the number follows the handler's pace and
	// the round trip, and a slow worker gives back the jobs that it has not begun.
	Credit   int
	Priority int // consumers with a higher priority are served first
	// Concurrency is how many handlers may run at once; 0 means 1. Messages of one Group still run one at a time.
	Concurrency int
	// Selector limits the consumer to matching messages, in JMS syntax: "region = 'eu' AND total > 100".
	Selector string

	// Internal is for this module's own packages. Leave it zero.
	Internal hostopts.Access
}

// A Queue is a queue on the node: each message goes to one consumer (docs/destinations.md).
type Queue struct{ destination }

// A Topic is a topic on the node: each message goes to every subscriber (docs/destinations.md).
type Topic struct{ destination }

// destination is the common part of Queue and Topic.
type destination struct {
	runtime *Runtime
	name    address.Destination // the parsed name
	err     error               // why the name is invalid; reported on use
}

// Queue returns the queue with a short name, or a full one such as queue:///orders. An invalid name fails when the
// queue is used.
func (r *Runtime) Queue(name string) Queue {
	d, err := address.Queue(name)
	return Queue{destination{r, d, err}}
}

// Topic is like Queue for a topic. For subscribing, name may be a pattern such as news.*.sport or news.#.
func (r *Runtime) Topic(name string) Topic {
	d, err := address.Topic(name)
	if err == nil && !r.warnedOfSpelling.Load() && !strings.Contains(name, "://") { // a full name is meant as it is
		r.warnOfMQTTSpelling(d)
	}
	return Topic{destination{r, d, err}}
}

// warnOfMQTTSpelling warns only once, because a program may have a topic for each device.
func (r *Runtime) warnOfMQTTSpelling(d address.Destination) {
	if warning := mqttspelling.Warning(d); warning != "" {
		r.warnedOfSpelling.Store(true)
		r.watchers.warnVisibly(warning)
	}
}

// TemporaryQueue creates a queue for replies, which is deleted when the runtime closes. Pass its Address in
// Properties.ReplyTo. Queue.Request does all this by itself.
func (r *Runtime) TemporaryQueue(ctx context.Context) (Queue, error) {
	name, err := r.layers.queues.Temporary(ctx)
	if err != nil {
		return Queue{}, publicError(err)
	}
	return r.Queue(name), nil
}

// A DestinationState counts the messages and consumers of a queue or subscription.
type DestinationState = message.DestinationState

// Destinations lists the node's queues, topics and durable subscriptions that this runtime may browse. pattern is a
// name, a pattern such as orders.#, or empty for all.
func (r *Runtime) Destinations(ctx context.Context, pattern string) ([]DestinationState, error) {
	var all []DestinationState
	for page := new(message.Page); ; {
		answer, err := r.layers.queues.Ask(ctx, &message.DestinationRequest{Do: "list", At: pattern, Page: page}, nil)
		if err != nil {
			return nil, publicError(err)
		}
		all = append(all, answer.List...)
		page.After = answer.Next
		if page.After == nil {
			return all, nil
		}
	}
}

// Address returns the full name, which means the same in every protocol, or "" if the name is invalid.
func (d destination) Address() string {
	if d.err != nil {
		return ""
	}
	return d.name.String()
}

// Send returns nil when the message is in the queue.
func (q Queue) Send(ctx context.Context, value any, p ...Properties) error {
	return q.send(ctx, value, p)
}

// Publish returns nil when the subscriptions have the message.
func (t Topic) Publish(ctx context.Context, value any, p ...Properties) error {
	return t.send(ctx, value, p)
}

// Consume calls handler for each message, by default one at a time, until the consumer is closed or ctx ends. If
// handler returns nil, the message is acknowledged. If it returns an error, the message is redelivered.
func (q Queue) Consume(ctx context.Context, handler func(*Delivered) error, o ...ConsumeOptions) (*Consumer, error) {
	return q.consume(ctx, handler, o)
}

// Subscribe is Consume for a topic.
func (t Topic) Subscribe(ctx context.Context, handler func(*Delivered) error, o ...ConsumeOptions) (*Consumer, error) {
	return t.consume(ctx, handler, o)
}

func (d destination) badName() error { return &Error{Code: BadAddress, Reason: "bad-name", Err: d.err} }

func (d destination) send(ctx context.Context, value any, given []Properties) error {
	if d.err != nil {
		return d.badName()
	}
	if batch, ok := value.(*sendbatch.Batch); ok {
		return d.sendBatch(ctx, batch)
	}
	request, body, err := d.encode(value, firstProperties(given))
	if err != nil {
		return err
	}
	return publicError(d.runtime.layers.queues.Send(ctx, request, body))
}

// encode returns the request that sends a value, and its body.
func (d destination) encode(value any, p Properties) (*message.DestinationRequest, []byte, error) {
	request, err := p.sendRequest()
	if err != nil {
		return nil, nil, err
	}
	for _, h := range request.Headers {
		if !utf8.ValidString(h[0]) || !utf8.ValidString(h[1]) {
			d.runtime.watchers.warnOnce("header",
				fmt.Sprintf("sent incompletely: header %.80q is not valid UTF-8", h[0]))
		}
	}
	switch v := value.(type) {
	case string:
		if !utf8.ValidString(v) {
			value = []byte(v) // as text, receivers would replace the invalid bytes
		}
	case json.RawMessage:
		value = &v // a pointer goes through encoding/json, which validates the text
	}
	form, body, err := d.runtime.encode(value)
	if err != nil {
		return nil, nil, err
	}
	request.At = d.name.String()
	request.ContentType = cmp.Or(p.ContentType, contentTypes[form])
	request.Text = form == message.Text || form == message.JSON
	return request, body, nil
}

var contentTypes = [...]string{message.JSON: "application/json", message.CBOR: cborType}
