// Package layer is the boundary between a runtime and the features above it: rooms, streams and queues. A feature
// implements Layer and sees only a Port. web/src/layers/port.ts has the same names.
package layer

import (
	"context"
	"time"
)

// A Port is a layer's view of its runtime. Its methods are safe for concurrent use. Errors are *Error.
type Port interface {
	// Self changes once if the runtime guessed its domain wrong.
	Self() Self
	Node() Node
	// Ready waits until the node has accepted the runtime and Self is final. It outlasts passing errors, such as a
	// failed token fetch.
	Ready(ctx context.Context) error
	// Watch calls back, on the loop, until stop is called. The callback must not block.
	Watch(callback func(Change)) (stop func())
	// Open registers an address of this runtime.
	Open(address string) (Endpoint, error)
	// Request posts a request, in the order of the calls. wait returns its answer, or an error if ctx ends first or
	// the status is 400 or more. Neither may be called on the loop.
	Request(ctx context.Context, m Outgoing) (wait func() (*Incoming, error))
	// Send posts a message and never blocks. done runs on the loop, or before Send returns, and must not block.
	Send(m Outgoing, done func(error))
	// RenewLogin gets a token that is newer than since. It reports false if there is no way to.
	RenewLogin(ctx context.Context, since time.Time) bool
	// LearnPrekey takes the signed prekey of the runtime above an address, which spares the first message a lookup.
	LearnPrekey(address, prekey string)
	// HasRulesFor reports whether the pins or the policy may treat a service's address unlike others of its domain.
	HasRulesFor(service string) bool
	// Now, WithDeadline and After count system sleep. Now is for durations, and is not the time of day.
	Now() time.Time
	// WithDeadline bounds a call by the deadline of ctx, or else by DefaultTimeout.
	WithDeadline(ctx context.Context) (context.Context, context.CancelFunc)
	// After calls back in a goroutine of its own, unless stop is called or the runtime stops first.
	After(delay time.Duration, callback func()) (stop func())
	// Flushes is the same at each call.
	Flushes() *Flushes
	// Warn tells the application of a problem that no call can return.
	Warn(problem error)
	// Context ends when the runtime has stopped.
	Context() context.Context
}

// A Layer is a feature above the sessions of a runtime.
type Layer interface {
	// Owns reports whether a message is the layer's own. The application does not see those among the restored ones.
	Owns(Header) bool
	// Receive handles a control packet that the layer owns, on the loop. It calls done once, also on the loop: at once,
	// or from the callback of a Send.
	Receive(packet *Incoming, done func(taken bool))
	// Flush takes no more calls and delivers what the application has handed over. The error says what it could not.
	Flush(ctx context.Context) error
	// Leave tells the node and the peers, after Flush.
	Leave(ctx context.Context)
	// Stop fails whatever is pending, without waiting. A runtime that breaks calls neither Flush nor Leave.
	Stop(cause *Error)
}

// Self identifies the runtime.
type Self struct {
	Runtime string
	Address string
	Domain  string
	Run     string // tells this run of the program from others with the same key
}

// Node is the state of the connection to the runtime's own node.
type Node struct {
	Connected bool
	Renewable bool  // a refused login can be replaced
	Err       error // why it is not connected, if that is known
}

// A Change is something that may call for recovery.
type Change string

// The changes.
const (
	Up    Change = "up"    // the node has accepted the runtime
	Down  Change = "down"  // the connection to it has ended
	Reset Change = "reset" // a peer or a service went, returned or restarted
)

// An Endpoint is an open address.
type Endpoint interface {
	Address() string
	// Listen passes messages to receive, which may block, one at a time.
	Listen(receive func(*Incoming))
	Close()
}

// A Header is enough of a message to tell whose it is.
type Header struct {
	From, To string
	Control  uint64
}

// Outgoing is a message to send. The port copies Body and Tail once, at the call.
type Outgoing struct {
	From      string // empty for the runtime's own address
	To        string
	Body      []byte
	Tail      []byte // of Send: follows Body
	JSON      bool   // Body is JSON
	Control   uint64 // of Send: makes it a control packet, which is a response with ID 0 and this code
	Lane      string
	RelayOnly bool
	Deadline  time.Duration     // for the delivery, and again for an answer; 0 means the defaults of host.Draft
	Left      func()            // of Send: called on the loop whenever a part of the message leaves the session's queue
	Lazy      bool              // nobody waits for its delivery, so the acknowledgement may ride on other traffic
	Until     context.Context   // of Send, optional: when it ends, nobody waits for the outcome any more
	Took      func(path string) // of Send, optional: called before done with the path of a delivered message
}

// Incoming is a message, an answer or a control packet.
type Incoming struct {
	From, To string
	User     string
	Path     string
	Peer     string // of a control packet: the sender's runtime, or empty for this one
	Body     []byte
	Status   uint64                         // of an answer
	Reply    func(status uint64, value any) // nil unless the sender waits; value travels as JSON
	Source   any                            // for the port's own use
}
