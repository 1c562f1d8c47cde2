package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/hyroute/hyroute/internal/delivery"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/jsontext"
	"github.com/hyroute/hyroute/runtime/message"
)

// defaultAnswerTimeout is the default for Draft.AnswerWithin.
const defaultAnswerTimeout = 15 * time.Second

// defaultDeadline is the core's deadline for a message that sets none.
const defaultDeadline = 30 * time.Second

// A Draft is a message to send, with its options. A Value that is sent as JSON may nest 128 levels deep. An error or a
// struct without exported fields fails with UnsupportedPayload. Inside another value, such a struct arrives as {}, and
// such an error in a field of the type error or any as {"name":"Error","message":...}.
type Draft struct {
	From  string // one of this runtime's addresses; empty: Runtime.Address
	To    string // an address, or a name in this runtime's domain
	Value any    // a string, a []byte, a CBOR, or anything that json.Marshal takes; it is copied at the call

	// Type is the message type that plain JSON clients see: create, read, update, delete, subscribe, unsubscribe,
	// forward, execute or event. Other receivers need none.
	Type string
	// Lane names a separate ordered stream to the receiver, in at most 64 bytes. Lanes take turns on the path, so a
	// large message in its own lane does not delay the others.
	Lane string
	// RelayOnly keeps the message off direct connections, so that it uses the node's relay.
	RelayOnly bool
	// Deadline is the time allowed for delivery, after which the message fails with Expired. 0 means 30 s.
	Deadline time.Duration
	// AnswerWithin is the time allowed for the response, counted from when the request has left. A provisional response
	// restarts the timeout. 0 means 15 s.
	AnswerWithin time.Duration
	// Progress is called with each provisional response (a code below 200), in order, before Ask returns.
	Progress func(*Message)

	// Internal is for this module's own packages. Leave it zero.
	Internal delivery.Options
}

// A Receipt is the outcome of a successful send.
type Receipt struct {
	// Delivered is true if the receiver's listener has handled the message. It is false if a node accepted the message
	// for a receiver that gives no receipt.
	Delivered bool
	// Path is the path that the message last took.
	Path Path
	// Took is the time from the send until its outcome was known.
	Took time.Duration
	// Pending means that the wait ended early so as not to block the calling listener. Unless the message is a reply,
	// the receiver has it. Sent.Done tells when its outcome is known, and a failure is reported as a Problem.
	Pending bool
}

// Sent is a message in flight.
type Sent struct {
	runtime *Runtime
	posted  *posted       // the record that contains this Sent; nil if the message was never posted
	stored  chan struct{} // nil without a store

	// These fields hold the outcome. They are written before settled is set, and never afterwards.
	receipt Receipt
	answer  *Message
	err     error

	// settled is set once the outcome is known. mu guards done.
	settled atomic.Bool
	mu      sync.Mutex
	done    chan struct{} // created by the first call of Done
}

// closedChannel is a closed channel. It saves an allocation for each message whose outcome is known before Done is
// called.
var closedChannel = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Done returns a channel that is closed when the outcome is known.
func (s *Sent) Done() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.done != nil:
	case s.settled.Load():
		s.done = closedChannel
	default:
		s.done = make(chan struct{})
	}
	return s.done
}

// end marks the outcome as known and wakes the goroutines that wait for it.
func (s *Sent) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.settled.Store(true)
	if s.done != nil {
		close(s.done)
	}
}

// Stored returns a channel that is closed when the message is in Options.Store, and so survives a crash. Without a
// store, or if the message is never stored, the channel is closed when the outcome is known.
func (s *Sent) Stored() <-chan struct{} {
	if s.stored == nil {
		return s.Done()
	}
	return s.stored
}

// Result waits for the outcome, and returns a Receipt or an *Error. In a listener it may return early; see
// Receipt.Pending.
func (s *Sent) Result() (Receipt, error) { return s.Wait(context.Background()) }

// Wait is like Result, but fails when ctx ends: with Cancelled, or with Expired at its deadline. The message may still
// be delivered.
func (s *Sent) Wait(ctx context.Context) (Receipt, error) {
	if s.settled.Load() {
		return s.receipt, s.err
	}
	return s.block(ctx, nil)
}

// contextError converts the end of ctx to an Error with the code Expired or Cancelled. Maybe is set, because a message
// may still be delivered after its sender has stopped waiting.
func contextError(ctx context.Context) *Error {
	e := &Error{Code: Cancelled, Maybe: true, Err: context.Cause(ctx)}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		e.Code = Expired
	}
	return e
}

// failed returns a Sent whose outcome is already err.
func failed(err error) *Sent {
	s := &Sent{err: err}
	s.settled.Store(true)
	return s
}

// Send sends a value (see Draft.Value) from the runtime's own address, and waits until the receiver's listener has
// handled it. For a plain JSON receiver, Send waits only until the node has the message. In a listener, Send may return
// as soon as the receiver has the message; see Receipt.Pending. The error is an *Error.
func (r *Runtime) Send(ctx context.Context, to string, value any) error {
	_, err := r.Post(withDeadline(ctx, Draft{To: to, Value: value})).Wait(ctx)
	return err
}

// Request sends a value and waits for the response. The error is an *Error, also for a response with a code of 400 or
// above. From a goroutine that a listener has started, a deadlock is reported only at the timeout.
func (r *Runtime) Request(ctx context.Context, to string, value any) (*Message, error) {
	return r.Ask(ctx, Draft{To: to, Value: value})
}

// Ask is Request with the options of a Draft.
func (r *Runtime) Ask(ctx context.Context, d Draft) (*Message, error) {
	d = withDeadline(ctx, d)
	within := d.AnswerWithin
	if within <= 0 {
		within = defaultAnswerTimeout
	}
	var provisional *progress
	if d.Progress != nil {
		provisional = newProgress()
	}
	s := r.post(d, func(c *message.Content, p *posted) {
		c.Request = true
		c.ID = r.lastID.Add(1)
		p.request = c.ID
		p.event.Answer = milliseconds(within)
		p.progress = provisional
	})
	if s.posted == nil {
		return nil, s.err
	}
	if _, err := s.block(ctx, d.Progress); err != nil {
		return nil, err
	}
	return s.answer, nil
}

// Post sends a message and does not wait. Messages of one sender to one receiver arrive in the order of the calls.
func (r *Runtime) Post(d Draft) *Sent {
	return r.post(d, func(*message.Content, *posted) {})
}

// withDeadline gives a draft without a Deadline one that expires shortly before ctx does. The sender then gets the
// reason for the failure, and not just a context error.
func withDeadline(ctx context.Context, d Draft) Draft {
	if at, ok := ctx.Deadline(); ok && d.Deadline == 0 {
		left := timeUntil(at)
		d.Deadline = max(left-min(left/10, 50*time.Millisecond), time.Millisecond)
	}
	return d
}

// milliseconds converts d to milliseconds, rounded up.
func milliseconds(d time.Duration) uint64 {
	const century = 100 * 365 * 24 * time.Hour // keeps later sums from overflowing
	return uint64((min(d, century) + time.Millisecond - 1) / time.Millisecond)
}

// posted is the host's record of an outgoing message. The loop owns the record once it is in the inbox.
type posted struct {
	content      []byte // the encoded message; nil once the core has released it
	event        engine.MessagePosted
	to           address.Address // event.To as the sender gave it, which other goroutines may read
	request      uint64          // the request ID; 0 if the message is not a request
	progress     *progress       // provisional responses; nil without Draft.Progress
	sent         Sent
	start        time.Time
	path         Path
	maybeSent    bool  // at least part of the message may have left this runtime
	fault        error // why the message cannot be sent on the route that the core chose
	settled      bool
	storedClosed bool     // sent.stored has been closed
	reply        bool     // made by Message.Reply
	replyPeer    string   // the runtime that a reply goes to, if known
	ends         *Message // the request of a final response, until the loop has the response
	final        bool     // a final response
	stall        *stall   // set if the sender's wait ended early; see stalls
	watcher      *postWatcher
	left         func(whole bool) // see delivery.Options.Left
	leftBytes    int              // the bytes of which left has been told
}

// fail rejects a message that is not in the outbox.
func (p *posted) fail(err error) {
	p.settled = true
	p.content = nil
	p.sent.err = err
	p.finish()
}

// notPosted reports the failure of a message that never reached the loop, and returns its Sent.
func (p *posted) notPosted(err error) *Sent {
	if p.watcher != nil {
		p.watcher.settled(err)
	}
	return failed(err)
}

// finish publishes the outcome.
func (p *posted) finish() {
	p.markStored()
	p.sent.end()
	if w := p.watcher; w != nil {
		if w.stop != nil {
			w.stop()
		}
		w.settled(p.sent.err)
	}
	if l := p.sent.runtime.loop; p.stall != nil {
		l.stalls.settled(p)
		if p.sent.err != nil {
			l.runtime.watchers.warnVisibly("undelivered message from a listener: " + p.sent.err.Error())
		}
	}
}

// markStored closes the channel of Sent.Stored. It is called when the message is stored, or when it never will be.
func (p *posted) markStored() {
	if !p.storedClosed && p.sent.stored != nil {
		p.storedClosed = true
		close(p.sent.stored)
	}
}

// prepare encodes a draft without posting it. kind sets the fields that make the message a request, a reply or a
// control packet. The record is returned even with an error.
func (r *Runtime) prepare(d Draft, kind func(*message.Content, *posted)) (*posted, error) {
	p := &posted{start: r.clock.now()}
	p.sent.runtime = r
	p.sent.posted = p
	if r.options.Store != "" {
		p.sent.stored = make(chan struct{})
	}
	return p, r.write(d, p, kind)
}

// post encodes a draft and hands the message to the loop. If the loop is idle, the calling goroutine may run it.
func (r *Runtime) post(d Draft, kind func(*message.Content, *posted)) *Sent {
	p, err := r.prepare(d, kind)
	if err != nil {
		return p.notPosted(err)
	}
	if r.closing.Load() {
		return p.notPosted(&Error{Code: Closed, To: d.To})
	}
	var own, ok bool
	if d.Internal.More {
		ok = r.inbox.putDeferred(postInput{p})
	} else if d.Internal.Queued {
		ok = r.inbox.put(postInput{p})
	} else {
		own, ok = r.inbox.putOrRun(postInput{p})
	}
	if !ok {
		return p.notPosted(&Error{Code: Closed, To: d.To})
	}
	if own {
		r.loop.runHere()
	}
	return &p.sent
}

// write validates a draft, and fills in p's content and its event for the core.
func (r *Runtime) write(d Draft, p *posted, kind func(*message.Content, *posted)) error {
	e := &p.event
	o := &d.Internal
	e.Lazy, e.Sliding, e.Automatic, e.From, e.To = o.Lazy, o.Sliding, o.Automatic, o.From, o.To
	p.left = o.Left
	if o.Done != nil {
		p.watcher = &postWatcher{settled: o.Done}
	}
	if d.Deadline < 0 || d.AnswerWithin < 0 {
		return badOption("Deadline and AnswerWithin must not be negative, got %v and %v", d.Deadline, d.AnswerWithin)
	}
	var err error
	if e.To.IsZero() {
		if e.To, err = r.address(d.To); err != nil {
			return &Error{Code: BadAddress, To: d.To, Err: err}
		}
		e.From = r.own.at()
		if d.From != "" {
			if e.From, err = r.address(d.From); err != nil {
				return &Error{Code: BadAddress, To: d.To, Err: err}
			}
		}
	}
	p.to = e.To
	var c message.Content
	if c.Form, c.Body, err = r.encode(d.Value); err != nil {
		return err
	}
	if d.Type != "" {
		c.Type = message.TypeNamed(d.Type)
		if c.Type == message.None || c.Type > message.Event {
			return badOption("Draft.Type: unknown message type %q", d.Type)
		}
	}
	kind(&c, p)
	if p.content, err = c.Append(make([]byte, 0, contentHead+len(c.Body))); err != nil {
		if c.Form == message.JSON && utf8.Valid(c.Body) && json.Valid(c.Body) {
			err = fmt.Errorf("JSON must not be nested more than %d deep; wrap the value in host.CBOR",
				jsontext.MaxDepth)
		}
		return &Error{Code: UnsupportedPayload, To: d.To, Err: err}
	}
	e.Size = len(p.content)
	e.Lane = d.Lane
	if d.Deadline > 0 {
		e.Deadline = milliseconds(d.Deadline)
	}
	if d.RelayOnly {
		e.Wish = engine.WishNever
	}
	return nil
}

// contentHead is the maximum size of the header that precedes the body in an encoded message.
const contentHead = 2 + 8 + 8

// parsedAddress is the result of Runtime.address for a text. The loop corrects a domain that was guessed wrong.
type parsedAddress struct {
	text    string
	address address.Address
}

// address parses an address, or a name in the runtime's domain. The runtime's own address and the most recently parsed
// one are cached.
func (r *Runtime) address(text string) (address.Address, error) {
	if text == r.own.at().String() {
		return r.own.at(), nil
	}
	if last := r.lastRead.Load(); last != nil && last.text == text {
		return last.address, nil
	}
	a, err := address.Parse(wholeAddress(text, r.Domain()))
	if err == nil {
		r.lastRead.Store(&parsedAddress{text, a})
	}
	return a, err
}
