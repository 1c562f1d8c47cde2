// Package broker keeps the destinations of a Message Node, and delivers: a queue's messages to one consumer each, a topic's to every
// subscription. Memory is the one that nodes use; brokertest proves any other. The protocols stand in front of it (node/stomp,
// node/mqtt), and node/destinations says which destination a name means.
//
// This package is not meant for applications. docs/go.md lists the supported ones.
package broker

import (
	"errors"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// A Broker has addresses, and queues that collect what is sent to them. Its methods are safe for concurrent use.
type Broker interface {
	// Create makes an address. One that is there stays as it is.
	Create(a Address) error
	// Has says whether there is an address, or, where d names one, that queue of it.
	Has(d address.Destination) bool
	// Delete ends an address with its queue and what waits in it. Subscriptions stay, and wait for another one of that name.
	Delete(d address.Destination)

	// States are those of all addresses, their queues, and the subscriptions that stay, in the order of their names. What is temporary is not told of.
	States() []State
	// Configure gives all addresses other settings. Subscriptions keep theirs, but see Settings.PerBinding.
	Configure(settings func(name string) Settings)

	// Version is another one whenever an address came or went.
	Version() uint64

	// Send returns when the message is in every queue that it belongs in. ErrNoAddress, ErrFull; ErrAway or ErrDoubt if that is another node's, which does not answer.
	Send(to address.Destination, m *Message) error
	// SendAll sends each message to where its To says. After an error none was sent, but for what went to other nodes.
	SendAll(messages []*Message) error
	// Retained gives the retained message of a topic, or those of all that a pattern stands for.
	Retained(filter string, pattern bool) []*Message

	// Queue is that of an anycast address, or the one that d names, which is made if need be. ErrNoAddress.
	Queue(d address.Destination) (Queue, error)
	// Subscription is a queue that collects what Bind says. The same one is given for the same id until it is deleted; without an id
	// it is another one each time, and ends with its consumer.
	Subscription(id ID, s Settings) (Queue, error)
}

// A Queue holds messages until a consumer is through with them.
type Queue interface {
	// Bind has it collect what is sent to a topic, or to all that a pattern stands for. A second time it replaces the first.
	// It cannot fail, so it may overdraw the memory budget: serve clients with Apply and the Bind change.
	Bind(b Binding)
	// Collect has it collect that and nothing else. If it was something else before, what it holds is dropped. ErrExclusive: it has consumers then.
	Collect(b Binding) error
	// Unbind takes Bind back, and says whether there was one.
	Unbind(filter string) bool
	// Add puts a message in, as if it had come by a binding. In the place of one that is Stored it takes what stands for that topic by now.
	Add(m *Message, b Binding)
	// Consume delivers to r from now on, as far as it grants credit. ErrExclusive, ErrNoAddress.
	Consume(r Receiver, o ConsumerOptions) (Consumer, error)
	// Browse gives what waits, and leaves it there.
	Browse() []*Message
	// Delete ends it. Its consumers get nothing any more.
	Delete()
}

// A Consumer is one that takes from a queue.
type Consumer interface {
	// Grant takes that many deliveries more. One that is settled does not give its credit back.
	Grant(deliveries int)
	// Suspend takes nothing more, and keeps what is not settled, until Resume or Close.
	Suspend()
	// Resume goes on after Suspend, with no credit.
	Resume(r Receiver)
	// Close ends it. What is not settled goes back, in its place. Of what was Seen only the first was tried: a consumer that dies of a message takes no
	// others with it.
	Close()
}

// A Receiver takes deliveries. Deliver neither blocks nor calls the broker. On a durable broker, see Sync.
type Receiver interface {
	Deliver(d *Delivery)
}

// An EndReceiver is a Receiver that is told when its consumer ends without Close, as when the queue is deleted.
// Ended neither blocks nor calls the broker.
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

// An Address is a destination that exists.
type Address struct {
	address.Destination // its Host and Queue are empty
	Settings            Settings
	Lasting             bool   // it stays when nobody uses it
	User                string // of a temporary address or a named queue: whose storage quota its messages count against
}

// Settings are those of an address and its queues.
type Settings struct {
	Messages   int                 // waiting or unacknowledged in a queue; 0: 100 000, or what the disk holds
	Bytes      int                 // waiting or unacknowledged in a queue; 0: 64 MiB, or what the disk holds
	Attempts   int                 // after which a message is dead; 0: there is no end
	Rest       time.Duration       // before one comes again that failed three times; after that each time twice as long; 0: it comes at once
	DeadLetter address.Destination // where it goes then; zero: it is dropped
	// PerBinding is for a subscription with many bindings, such as an MQTT session. Each binding then has limits of its
	// own: those configured for the message's topic. Pattern bindings always work this way.
	PerBinding bool
	// Transient keeps a subscription that ends with its client out of a durable broker's journal.
	Transient bool
	// WhenFull says what becomes of a message to a topic if one of its subscriptions has no room.
	WhenFull FullPolicy

	defaultMessages, defaultBytes bool // the limit was 0
}

// A FullPolicy chooses between a subscription and the publisher. A message with QoS 0 is always dropped.
type FullPolicy uint8

// The policies.
const (
	// RefuseUnlessLimited refuses the publisher if a durable subscription or named queue has reached a default limit or
	// the memory budget. At a limit that was set, and in any other subscription, the message is dropped.
	RefuseUnlessLimited FullPolicy = iota
	// DropWhenFull has the subscription lose the message, and does not tell the publisher.
	DropWhenFull
	// RefuseWhenFull refuses the publisher, and gives the message to no subscription.
	RefuseWhenFull
)

// ID names a subscription. Two that differ in any field are two.
type ID struct {
	Protocol string
	User     string
	Owner    string // whose client id it is
	Name     string
}

// A Binding is what a queue collects.
type Binding struct {
	Filter  string // a name or a pattern, in canonical form
	Pattern bool
	QoS     uint8  // at most, with which it is delivered; at 0 nothing is kept for a consumer who is away
	NoLocal string // what comes from this origin is left out
	Data    any    // its owner's; a durable broker stores it only if it is a string
	// Selector leaves out the messages that it does not match.
	Selector *Selector
	// Guard leaves out the topics that the subscriber may not receive. Nil keeps the guard of the binding that this one
	// replaces, and otherwise checks nothing.
	Guard Guard
}

// ConsumerOptions say how a consumer takes. The zero value is one among equals.
type ConsumerOptions struct {
	Priority  int    // who has credit and the highest one is served first
	Exclusive bool   // it alone, or not at all
	Origin    string // of what the same client sends: it finds room in a full queue for as much as it has in hand

	Selector  *Selector // messages that do not match stay in the queue for other consumers
	NoLocal   bool      // so do messages from Origin
	Browse    bool      // deliver each waiting message once, and leave it in the queue
	NoBackoff bool      // messages that it returns skip Settings.Rest, and so keep their order
	Guard     Guard     // is asked before each delivery; nil checks nothing

	// GroupLimit is how many unsettled messages of one group the consumer may hold; fewer if they are large. The group's
	// others wait in the queue, and later messages overtake them. 0 keeps the order of the whole queue.
	GroupLimit       int
	GroupsLastValues bool // GroupLimit goes by Message.OrderKey
	// RetriesAlone limits a group to one message while that is being retried. A GroupLimit implies it.
	RetriesAlone bool
}

var (
	// ErrNoAddress says that there is no such address.
	ErrNoAddress = errors.New("broker: no such address")
	// ErrFull says that a queue has no room for another message. Room says when it is worth another try.
	ErrFull = journal.ErrFull
	// ErrAway says that the node that has the address can not be reached, or did not take the message.
	ErrAway = errors.New("broker: the remote node did not accept the message")
	// ErrDoubt is an ErrAway where the message may have arrived all the same.
	ErrDoubt = fmt.Errorf("%w, or its confirmation was lost", ErrAway)
	// ErrExclusive says that another consumer has the queue for himself, that this one wants it so and there are others, or that a subscription is in use
	// for another topic.
	ErrExclusive = errors.New("broker: exclusive access conflict on queue or subscription")
)

// LocalOnly returns the error for a feature that a client asked of another node's destination.
func LocalOnly(feature string) error {
	return fmt.Errorf("%w; to use it on another node's destination, connect to that node",
		&address.DestinationError{Code: address.UnsupportedName, Detail: feature})
}
