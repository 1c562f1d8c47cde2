package broker

import (
	"errors"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/node/internal/jobblame"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// A Broker manages addresses and the queues that collect the messages sent to them. Its methods are safe for concurrent
// use.
type Broker interface {
	// Local returns the broker of this node's own destinations, which does not forward to peer nodes.
	Local() *Memory

	// Create creates an address. An existing address keeps its settings, but becomes lasting if a.Lasting is set.
	Create(a Address) error
	// Has reports whether the address exists and, if d names a queue, whether that queue exists too.
	Has(d address.Destination) bool
	// Delete deletes an address with its queues and their messages. Subscriptions to the address remain, and receive
	// messages again if an address of that name is created.
	Delete(d address.Destination)

	// States returns the state of all addresses, named queues and named subscriptions, sorted by name. It omits
	// temporary addresses.
	States() []State
	// Configure replaces the settings of all addresses. Subscriptions keep their own settings, but see
	// Settings.PerBinding.
	Configure(settings func(name string) Settings)

	// Version returns a number that changes whenever an address or a named queue is created or deleted.
	Version() uint64

	// Send returns once the message is in every queue that it belongs in. It fails with ErrNoAddress or ErrFull, or
	// with ErrAway or ErrDoubt if the address belongs to another node that does not answer. A durable broker also
	// returns ErrDoubt if its journal has stopped. A message to a temporary address that has ended is dropped.
	Send(to address.Destination, m *Message) error
	// SendAll sends each message to its To address. After an error no message was sent, except for those already
	// forwarded to other nodes.
	SendAll(messages []*Message) error
	// Commit performs all of a batch, or none of it, and lets a caller have many in flight while they are stored.
	// Batches take effect, and report success, in call order; a refusal may be reported ahead of earlier ones. done is
	// called exactly once, with no broker lock held, possibly before Commit returns. It must not block.
	Commit(batch Batch, done func(error))
	// Stage is Send without the wait for the journal. The caller must call Sync before it confirms the message.
	Stage(m *Message) error
	// Sync waits until a durable broker has stored all changes so far. Send, SendAll and Commit wait for that
	// themselves. All other operations take effect in memory first, so a protocol must call Sync before it passes on a
	// delivery or confirms anything. After an error, the protocol must close the client's connection.
	Sync() error
	// Retained returns the retained message of a topic or, if pattern is set, those of all topics that filter matches.
	Retained(filter string, pattern bool) []*Message

	// Queue returns the queue of an anycast address, or the named queue d.Queue, which it creates if necessary. It
	// fails with ErrNoAddress if there is no such address, or if d is a topic and names no queue.
	Queue(d address.Destination) (Queue, error)
	// Subscription returns a queue that collects messages from the topics given to its Bind method. An id yields the
	// same queue until that queue is deleted. The zero id yields a new queue each time, which is deleted when its last
	// consumer closes.
	Subscription(id ID, s Settings) (Queue, error)
}

// A Queue holds messages until a consumer accepts or rejects them.
type Queue interface {
	// Bind subscribes the queue to a topic or a pattern, replacing any binding with the same filter. Bind cannot fail,
	// so it may exceed the memory budget. For a client's request, use TryBind.
	Bind(b Binding)
	// TryBind is Bind, but fails if the memory budget is used up or the queue is deleted.
	TryBind(b Binding) error
	// Collect makes b the queue's only binding. If the queue had different bindings, Collect drops its messages, or
	// fails with ErrExclusive if the queue has consumers.
	Collect(b Binding) error
	// Unbind removes the binding with that filter, and reports whether there was one.
	Unbind(filter string) bool
	// SetGuard replaces the guard of a binding, as when its subscriber logs in again.
	SetGuard(filter string, g Guard)
	// FollowScope makes it a loss when a permission of a subscription with one binding returns. Call it when the
	// subscriber arrives, and whenever its permissions may have changed.
	FollowScope()
	// SetAbsent says whether the client of a private subscription or of a temporary queue is absent. Such a queue goes
	// on collecting, but as a cache: it causes no refusal, and is deleted when its memory is needed. SetAbsent reports
	// false if the queue has ended, is stored or is a peer's.
	SetAbsent(absent bool) bool
	// Add adds a message as if it had matched b. If m.Stored is set, Add uses the topic's current retained message
	// instead of m, and does nothing if there is none.
	Add(m *Message, b Binding)
	// AddAsOfNow returns a form of Add that skips the messages which are retained after this call, because a bound
	// queue gets those when they are published.
	AddAsOfNow() func(*Message, Binding)
	// Consume adds a consumer that delivers to r. The consumer starts without credit. Consume fails with ErrExclusive,
	// or with ErrNoAddress if the queue is deleted.
	Consume(r Receiver, o ConsumerOptions) (Consumer, error)
	// Browse returns the waiting messages without removing them.
	Browse() []*Message
	// Page returns up to limit waiting messages that match, in delivery order, and advances the position. It may return
	// fewer to bound their size; only an empty page means the end.
	Page(at *Position, s *Selector, limit int) ([]*Message, error)
	// BrowsePages visits the waiting messages that match, up to limit at a time.
	BrowsePages(s *Selector, limit int, visit func([]*Message) error) error
	// Delete deletes the queue and its messages. Its consumers receive no further deliveries.
	Delete()
}

// A Consumer receives messages from a queue, under credit-based flow control.
type Consumer interface {
	// Grant adds credit for that many deliveries. Settling a delivery does not restore its credit.
	Grant(deliveries int)
	// Revoke takes back credit for up to that many deliveries, and returns how much it took.
	Revoke(deliveries int) int
	// Drain delivers as many messages as the credit allows, then revokes the remaining credit and returns it. It may
	// block.
	Drain() (unused int)
	// Suspend stops deliveries until Resume. The consumer keeps its unsettled deliveries.
	Suspend()
	// Resume continues a suspended consumer with a new receiver and no credit.
	Resume(r Receiver)
	// Close removes the consumer and returns its unsettled messages to their positions in the queue. Only the first
	// delivery that was marked Seen counts as a failed attempt, so a message that crashes its consumer does not use up
	// the attempts of the others.
	Close()

	// Retire stops the deliveries to a consumer that will close once it has settled what it holds. Unlike Suspend, it
	// keeps other consumers from the groups of those messages. Call it again when the consumer holds fewer.
	Retire()
	// CloseWithBlame is Close for a caller who knows more than which deliveries were Seen. blame runs under the queue's
	// lock. A consumer of a peer's queue is closed as usual.
	CloseWithBlame(blame func(*Delivery) jobblame.Blame)
	// GiveBack returns deliveries that no handler has had, all at once, so that other consumers get them in order. It
	// frees the groups of which the consumer then holds nothing. The consumer must be local, and have no credit.
	GiveBack(deliveries []*Delivery)
	// Reclaim redelivers to a local consumer the waiting messages that it held before a restart, regardless of its
	// credit. held selects those messages by their StoredID. Reclaim may wait for the disk.
	Reclaim(held func(storedID uint64) bool)

	// Losses returns the losses of the consumer's queue, or nil for a browser.
	Losses() *Losses
	// ReachedRevision is Losses.Revision for a subscription's only consumer. It leaves out each loss until the messages
	// that precede it are settled.
	ReachedRevision() uint64
	// HasLossAhead reports whether ReachedRevision may be behind Losses.Revision. It takes no lock.
	HasLossAhead() bool
}

// A Receiver receives a consumer's deliveries. Deliver must not block or call the broker. On a durable broker, call
// Sync before passing a delivery on to a client.
type Receiver interface {
	Deliver(d *Delivery)
}

// An EndReceiver is a Receiver that is notified when its consumer ends without Close, as when the queue is deleted.
// Ended must not block or call the broker.
type EndReceiver interface {
	Receiver
	Ended(cause error)
}

// NotifyEnd calls Ended if r is an EndReceiver.
func NotifyEnd(r Receiver, cause error) {
	if r, ok := r.(EndReceiver); ok {
		r.Ended(cause)
	}
}

// An Address describes a destination to create.
type Address struct {
	address.Destination // Host is empty; so is Queue, except for CreateQueue
	Settings            Settings
	Lasting             bool // the address is not deleted when it is unused
	// User is the user whose storage quota pays for the messages of a temporary address or a named queue.
	User string
}

// Settings are the limits and the redelivery policy of an address and its queues.
type Settings struct {
	// Messages limits the waiting and unacknowledged messages of a queue. 0 means 100,000, or for a stored queue as
	// many as the disk holds.
	Messages int
	// Bytes limits the total size of those messages. 0 means 64 MiB, or for a stored queue as much as the disk holds.
	Bytes int
	// Attempts is the number of failed deliveries after which a message becomes a dead letter. 0 means no limit.
	Attempts int
	// Rest is the redelivery backoff after a message's third failure. It doubles with each further failure, up to 100
	// times Rest. 0 means immediate redelivery. A message with a group pauses its whole group.
	Rest time.Duration
	// DeadLetter is the address that receives dead letters. If it is zero, they are dropped.
	DeadLetter address.Destination
	// PerBinding is for a subscription with many bindings, such as an MQTT session. Each binding then has limits of its
	// own: those configured for the message's topic. Pattern bindings always work this way.
	PerBinding bool
	// Transient keeps a subscription that ends with its client out of a durable broker's journal.
	Transient bool
	// WhenFull decides what happens to a published message if one of the topic's subscriptions is full.
	WhenFull FullPolicy

	defaultMessages, defaultBytes bool // Messages or Bytes was 0 and holds the default
}

// A FullPolicy decides whether a full subscription loses a message or the publisher is refused. At QoS 0 a full
// subscription always loses the message.
type FullPolicy uint8

// The values of FullPolicy.
const (
	// RefuseIfLasting refuses the publisher if a durable subscription or named queue has reached a limit or the memory
	// budget. Any other subscription drops the message.
	RefuseIfLasting FullPolicy = iota
	// DropWhenFull drops the message for the full subscription, and does not tell the publisher.
	DropWhenFull
	// RefuseWhenFull refuses the publisher, and gives the message to no subscription.
	RefuseWhenFull
)

// An ID identifies a named subscription. IDs that differ in any field identify different subscriptions.
type ID struct {
	Protocol string
	User     string
	Owner    string // the client ID that the subscription belongs to
	Name     string
}

// A Binding subscribes a queue to a topic or a pattern.
type Binding struct {
	Filter  string // a name or a pattern, in canonical form
	Pattern bool
	// Observer marks a binding that does not keep its topic from being Abandoned or deleted. It is not stored.
	Observer bool

	QoS     uint8  // the maximum QoS of deliveries; at 0 nothing is kept while there is no consumer
	NoLocal string // messages with this Message.Origin are skipped
	Data    any    // for the caller's use; a durable broker stores it only if it is a string
	// Selector skips the messages that it does not match.
	Selector *Selector
	// Guard skips the topics that the subscriber may not receive. If Guard is nil, the binding inherits the guard of
	// the binding that it replaces; without one, nothing is checked.
	Guard Guard
}

// ConsumerOptions configure a consumer. With the zero value, consumers share a queue's messages round-robin.
type ConsumerOptions struct {
	Priority  int  // among consumers with credit, the highest priority is served first
	Exclusive bool // the consumer must be the queue's only one
	// Origin is the Message.Origin of the messages that the same client sends. That client may exceed the limits of a
	// full queue by as much as the consumer holds unsettled.
	Origin string

	Selector  *Selector // messages that do not match stay in the queue for other consumers
	NoLocal   bool      // messages from Origin stay in the queue for other consumers
	Browse    bool      // deliver each waiting message once, and leave it in the queue
	NoBackoff bool      // messages that the consumer returns skip the backoff, and so keep their order
	// PausesItself says that the consumer holds a failed message with a group or a last-value key for its pause.
	PausesItself bool
	Guard        Guard   // checked before each delivery; nil checks nothing
	Flusher      Flusher // may be nil

	// GroupLimit is how many unsettled messages of one group the consumer may hold; fewer if they are large. The
	// group's other messages wait in the queue, and later messages overtake them. 0 keeps the order of the whole queue.
	GroupLimit       int
	GroupsLastValues bool // GroupLimit groups messages by Message.OrderKey instead of Message.Group
	// RetriesAlone withholds a group's other messages while one of them is being retried. A GroupLimit implies
	// RetriesAlone.
	RetriesAlone bool
}

var (
	// ErrNoAddress means that the address or queue does not exist.
	ErrNoAddress = errors.New("broker: no such address")
	// ErrFull means that a queue has no room for another message. Room signals when to retry.
	ErrFull = journal.ErrFull
	// ErrAway means that the node that owns the address is unreachable, or did not accept the message.
	ErrAway = errors.New("broker: the remote node did not accept the message")
	// ErrDoubt is an ErrAway after which the message may have been accepted nevertheless.
	ErrDoubt = fmt.Errorf("%w, or its confirmation was lost", ErrAway)
	// ErrExclusive means that the queue has an exclusive consumer or its maximum of consumers, that exclusive access
	// was requested to a queue with consumers, or that a subscription is in use and cannot be changed or shared.
	ErrExclusive = errors.New("broker: exclusive access conflict on queue or subscription")
)

// LocalOnly returns the error for a feature that a client cannot use on another node's destination.
func LocalOnly(feature string) error {
	return fmt.Errorf("%w; to use it on another node's destination, connect to that node",
		&address.DestinationError{Code: address.UnsupportedName, Detail: feature})
}
