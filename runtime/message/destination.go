package message

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/runtime/address"
)

// What a runtime and its Message Node say to each other of queues and topics (docs/internals/protocol.md, Requests for queues and topics). Each is JSON; of a message the body
// stands behind it, after a line end.

// Properties is what is said of a message to a destination besides its body.
type Properties struct {
	ContentType   string      `json:"contentType,omitempty"`
	Text          bool        `json:"text,omitempty"`
	Headers       [][2]string `json:"headers,omitempty"` // names and values, in their order
	ReplyTo       string      `json:"replyTo,omitempty"`
	CorrelationID string      `json:"correlationId,omitempty"`
	Group         string      `json:"group,omitempty"`
	LastValue     string      `json:"lastValue,omitempty"`
	Retain        bool        `json:"retain,omitempty"`
	Extended
}

// DestinationRequest is what a runtime asks for.
type DestinationRequest struct {
	ID string `json:"id,omitempty"` // of send: asked again by the same one it is done once
	Do string `json:"do"`           // send, consume, accept, return, close, temporary, leave, list, peek, purge, requeue
	At string `json:"at,omitempty"` // the destination; of temporary: anycast or multicast; of list: a pattern, or nothing
	// The rest is for some of them. To is the runtime's own address that takes messages: it names the consumer.
	To       string `json:"to,omitempty"`
	Life     string `json:"life,omitempty"`    // of consume and temporary: which run of the program asks; what a former one had is over
	Durable  string `json:"durable,omitempty"` // the name of a subscription that stays; with close: it is to end
	Credit   int    `json:"credit,omitempty"`  // deliveries at once
	Priority int    `json:"priority,omitempty"`
	Delivery uint64 `json:"delivery,omitempty"` // of accept: it was handled; of return: it is to come again; of close: it is being handled
	TTL      int64  `json:"ttl,omitempty"`      // of send: ms after which it is not delivered any more
	Limit    int    `json:"limit,omitempty"`    // of peek, purge and requeue: at most this many messages
	Target   string `json:"target,omitempty"`   // of requeue: the queue to use instead of the original one
	Reason   string `json:"reason,omitempty"`   // of return: why the handler failed
	Properties

	// Concurrency, of consume, is how many handlers run at once. Above 1, other messages may overtake a slow group's.
	// A client that sends it obeys DestinationDelivery.Follows. Nodes before 0.5.0 ignore it.
	Concurrency int `json:"concurrency,omitempty"`

	Delay    int64    `json:"delay,omitempty"`     // of SendExtended: ms before it may be delivered
	Selector string   `json:"selector,omitempty"`  // of ConsumeExtended and browse
	Position []uint64 `json:"position,omitempty"`  // of browse: from the previous answer
	Epoch    uint64   `json:"epoch,omitempty"`     // of flow: the consumer's
	Run      uint64   `json:"nodeEpoch,omitempty"` // of send: refuse unless sends are answered with this epoch
	Pull     *Pull    `json:"pull,omitempty"`
	Flow     *Flow    `json:"flow,omitempty"`
	Page     *Page    `json:"page,omitempty"` // of list and subscriptions; nil asks for all rows at once
}

// A Page selects rows of a listing. Nodes before 0.4.0 ignore it, and answer without Count.
type Page struct {
	After  []byte `json:"after,omitempty"`  // Next of the previous answer
	Limit  int    `json:"limit,omitempty"`  // at most this many rows
	User   string `json:"user,omitempty"`   // only subscriptions of this user
	Client string `json:"client,omitempty"` // only subscriptions of this client
}

// DestinationDelivery is the head of a message that a consumer gets.
type DestinationDelivery struct {
	Delivery    uint64 `json:"delivery"`
	From        string `json:"from"` // the destination
	Redelivered bool   `json:"redelivered,omitempty"`
	User        string `json:"user,omitempty"`  // the sender's verified user
	Epoch       uint64 `json:"epoch,omitempty"` // as in the answer to consume
	// Follows is the unsettled delivery before this one in its group. If the client returns or skips that, it skips
	// this one without settling it: the node takes it back.
	Follows uint64 `json:"follows,omitempty"`
	Properties
}

// DestinationAnswer is that to a request.
type DestinationAnswer struct {
	At    string `json:"at,omitempty"`    // the destination, fully qualified
	Error string `json:"error,omitempty"` // such as AMBIGUOUS
	Text  string `json:"text,omitempty"`  // the same for people
	Maybe bool   `json:"maybe,omitempty"` // it may have been done all the same
	// List is the answer to list.
	List []DestinationState `json:"list,omitempty"`
	// Reason is a stable code for the cause of an error, such as queue-full.
	Reason string `json:"reason,omitempty"`
	// Epoch answers consume. It changes when the node has given the consumer's messages to others.
	// In the answer to a send, it changes when the node restarts.
	Epoch uint64 `json:"epoch,omitempty"`
	// Lease is how many ms after the consume request those messages are still the consumer's, at least.
	Lease int64 `json:"lease,omitempty"`
	// Count is how many messages were purged or requeued, or for peek how many are waiting. For a Page, it
	// is the number of rows on all pages.
	Count int `json:"count,omitempty"`
	// Messages is the answer to peek and browse.
	Messages []QueuedMessage `json:"messages,omitempty"`
	// Position answers browse: where the next page starts.
	Position []uint64 `json:"position,omitempty"`
	// Through answers flow: the highest delivery number that the node may send, or after a drain has sent.
	Through uint64 `json:"through,omitempty"`
	// Subscriptions is the answer to subscriptions.
	Subscriptions []SubscriptionState `json:"subscriptions,omitempty"`
	// Next is the After of the next Page, or nil after the last.
	Next []byte `json:"next,omitempty"`
}

// QueuedMessage is a waiting message, as peek shows it.
type QueuedMessage struct {
	From string `json:"from,omitempty"` // of browse: the destination
	User string `json:"user,omitempty"`
	Size int    `json:"size"` // of the whole body
	Body []byte `json:"body"` // may be truncated
	Properties
}

// DestinationState says what waits in a queue, or for a subscription, and who takes it.
type DestinationState struct {
	At           string `json:"at"`                     // fully qualified; of a subscription: what it collects
	Subscription string `json:"subscription,omitempty"` // the name of one that stays
	Waiting      int    `json:"waiting"`                // messages that nobody has
	Held         int    `json:"held"`                   // messages that consumers have, and are not through with
	Consumers    int    `json:"consumers"`              // of a topic: subscriptions
	ID           string `json:"id,omitempty"`           // the subscription's unique name, from 0.3.0
	User         string `json:"user,omitempty"`         // as in SubscriptionState, from 0.4.0
	Client       string `json:"client,omitempty"`       // likewise
}

// SubscriptionState describes a durable subscription or a persistent MQTT session.
type SubscriptionState struct {
	ID       string   `json:"id"` // its unique name
	Protocol string   `json:"protocol"`
	Name     string   `json:"name"`
	Topics   []string `json:"topics"`           // fully qualified names and patterns
	User     string   `json:"user,omitempty"`   // this and Client only for a client that may manage it
	Client   string   `json:"client,omitempty"` // client ID, AMQP container or runtime ID

	Waiting   int `json:"waiting"`
	Held      int `json:"held"`
	Consumers int `json:"consumers"`
}

// Compare orders subscriptions by their topics and names.
func (s SubscriptionState) Compare(other SubscriptionState) int {
	return cmp.Or(slices.Compare(s.Topics, other.Topics), cmp.Compare(s.Name, other.Name), cmp.Compare(s.ID, other.ID))
}

// Refusal is what the node said, as the error that it was there.
func (a *DestinationAnswer) Refusal() error {
	code, detail, _ := strings.Cut(strings.TrimSuffix(a.Error, ")"), "(")
	return &address.DestinationError{Code: code, Detail: detail}
}

// UnknownOperation reports whether the refusal of a well-formed request means that the node is too old for it.
func (a *DestinationAnswer) UnknownOperation() bool {
	return a.Error == "MALFORMED" && (a.Reason == "" || strings.HasPrefix(a.Text, "unknown operation"))
}
