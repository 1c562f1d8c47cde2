package host

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/message"
)

// outbox holds the messages that this runtime has posted. A message stays until it is both settled (its outcome is
// known) and released (the core no longer needs its content). A request is settled by its final response or by an
// error. The loop owns the outbox.
type outbox struct {
	forbidden bool // see forbid

	posted   sparseArray[posted]  // by message number
	requests map[uint64]uint64    // message numbers by request ID
	last     uint64               // the last message number assigned
	waiting  int                  // how many messages are unsettled
	blocked  map[addressPair]bool // see noteBlocked
	runtime  *Runtime
	loop     *loop
}

func newOutbox(l *loop) *outbox {
	return &outbox{requests: map[uint64]uint64{}, blocked: map[addressPair]bool{}, runtime: l.runtime, loop: l}
}

func (o *outbox) elapsed(p *posted) time.Duration { return o.runtime.clock.now().Sub(p.start) }

// timeLeft is the time until the deadline of p.
func (o *outbox) timeLeft(p *posted) time.Duration {
	return cmp.Or(milli(engine.Instant(p.event.Deadline)), defaultDeadline) - o.elapsed(p)
}

// withdraw removes an unsettled message so that it can be posted again.
func (o *outbox) withdraw(p *posted) {
	o.posted.drop(p.event.Msg)
	o.waiting--
}

// postInput asks the loop to send a message.
type postInput struct{ posted *posted }

func (in postInput) apply(l *loop) {
	p := in.posted
	p.watchSender(l.runtime.inbox)
	switch {
	case l.phase != running:
		p.fail(&Error{Code: Closed, To: p.event.To.String()})
	case l.guess.undecided(l.runtime, p.event.To) || l.guess.undecided(l.runtime, p.event.From):
		l.guess.park(l, p)
	default:
		l.outbox.post(p)
	}
	if p.ends != nil {
		p.ends.sendHeldAck(l)
		p.ends = nil
	}
}

// addRestored adds a message that was restored from the store.
func (o *outbox) addRestored(p *posted) {
	p.start = o.runtime.clock.now()
	p.sent.runtime = o.runtime
	p.sent.posted = p
	// The store leaves the size and timeouts to the core's snapshot. They are needed if the message is posted again to
	// a new core.
	p.event.Size = len(p.content)
	if p.request != 0 {
		p.event.Answer = cmp.Or(p.event.Answer, milliseconds(defaultAnswerTimeout))
	}
	o.posted.put(p.event.Msg, p)
	o.waiting++
	if p.request != 0 {
		o.requests[p.request] = p.event.Msg
	}
}

// unsettled returns the messages that have no outcome yet, in the order of posting.
func (o *outbox) unsettled() []*posted {
	return slices.DeleteFunc(o.posted.all(), func(p *posted) bool { return p.settled })
}

// abandoned tells the loop that the sender has stopped waiting for a message, because its context ended.
type abandoned struct{ posted *posted }

func (in abandoned) apply(l *loop) {
	l.outbox.abandon(in.posted, &Error{Code: Cancelled, To: in.posted.event.To.String(), Maybe: true})
}

// slice returns the bytes of a posted message that part refers to, and records that they are sent on path. It returns
// nil if the message or the range does not exist.
func (o *outbox) slice(part engine.Part, path Path) []byte {
	p := o.posted.get(part.Msg)
	if p == nil || part.Offset < 0 || part.Length < 0 || part.Offset > len(p.content) ||
		part.Length > len(p.content)-part.Offset {
		return nil
	}
	p.path = path
	p.maybeSent = true
	end := part.Offset + part.Length
	if p.left != nil && end > p.leftBytes {
		p.leftBytes = end
		p.left(end == len(p.content))
	}
	return p.content[part.Offset:end]
}

// markSent records that a part of a message was sent on path.
func (o *outbox) markSent(msg uint64, path Path) {
	if p := o.posted.get(msg); p != nil {
		p.path = path
		p.maybeSent = true
	}
}

// settle passes the core's outcome for a message to the sender. A request that was delivered stays unsettled until its
// response arrives.
func (o *outbox) settle(e *engine.Settle) {
	p := o.posted.get(e.Msg)
	switch {
	case p == nil || p.settled:
	case e.Outcome == "rejected":
		o.reject(p, o.rejection(p, Code(e.Reason), e.Maybe))
	case p.fault != nil:
		o.reject(p, p.fault)
	case p.request == 0:
		p.sent.receipt = Receipt{Delivered: e.Outcome == "delivered", Path: p.path, Took: o.elapsed(p)}
		o.done(p)
	}
}

// failUnanswered fails a request whose response did not arrive in time.
func (o *outbox) failUnanswered(msg uint64) {
	if p := o.posted.get(msg); p != nil && !p.settled {
		o.reject(p, o.rejection(p, NoAnswer, true))
	}
}

// release frees the content of a message that the core will not send again.
func (o *outbox) release(msg uint64) {
	if p := o.posted.get(msg); p != nil {
		p.content = nil
		o.sweep(p)
	}
}

// answered passes the response m to its request, and returns the request's message number. ok is false if no pending
// request has that ID and those addresses. A provisional response leaves the request pending.
func (o *outbox) answered(m *Message) (msg uint64, ok bool) {
	msg, ok = o.requests[m.content.ID]
	p := o.posted.get(msg)
	if !ok || p == nil || p.event.From.String() != m.To || p.event.To.String() != m.From {
		return 0, false
	}
	if m.provisional() {
		if p.progress != nil {
			p.progress.put(m)
		}
		return msg, true
	}
	if m.Code >= 400 {
		e := &Error{
			Code: Refused, To: m.From, Answer: m, Err: fmt.Errorf("the reply has code %d%s", m.Code, m.errorReason()),
		}
		if m.Code == 404 {
			e.Code = NotFound
		}
		o.reject(p, e)
		return msg, true
	}
	p.sent.answer = m
	p.sent.receipt = Receipt{Delivered: true, Path: p.path, Took: o.elapsed(p)}
	o.done(p)
	return msg, true
}

func (o *outbox) reject(p *posted, err error) {
	if p.settled {
		return
	}
	p.sent.err = err
	o.done(p)
}

// rejectTrapped rejects a message on which the core trapped. It also frees the content, because the core will never
// release it.
func (o *outbox) rejectTrapped(msg uint64, err error) {
	if p := o.posted.get(msg); p != nil {
		p.content = nil
		o.reject(p, &Error{Code: Broken, To: p.event.To.String(), Err: err})
		o.sweep(p)
	}
}

// rejectAll fails every unsettled message with code, and empties the outbox.
func (o *outbox) rejectAll(code Code, cause error) {
	for _, p := range o.posted.all() {
		p.content = nil
		o.reject(p, &Error{Code: code, To: p.event.To.String(), Maybe: p.maybeSent, Err: cause})
		o.sweep(p)
	}
}

// done marks a message as settled and publishes its outcome. It must be called only once for each message.
func (o *outbox) done(p *posted) {
	p.settled = true
	o.waiting--
	p.finish()
	if p.request != 0 {
		delete(o.requests, p.request)
	}
	o.sweep(p)
}

// sweep forgets a message that is both settled and released.
func (o *outbox) sweep(p *posted) {
	if p.settled && p.content == nil {
		o.posted.drop(p.event.Msg)
	}
}

// plain converts a posted message to a plain JSON envelope, for a receiver without sessions. It returns false if the
// message is unknown or cannot be sent so. In the second case it sets the message's fault, so that settle rejects it.
func (o *outbox) plain(msg uint64, newID func() uint64) (message.Envelope, bool) {
	p := o.posted.get(msg)
	if p == nil {
		return message.Envelope{}, false
	}
	c, err := message.ReadContent(p.content)
	if refusal := checkPublication(p, &c); refusal != nil {
		p.fault = refusal
		return message.Envelope{}, false
	}
	if err == nil && (c.Form == message.Bytes || c.Form == message.CBOR || isProbe(&c) && !p.reply) {
		err = errors.New("this address accepts only text and JSON, not bytes or CBOR")
	}
	if err != nil {
		p.fault = &Error{Code: UnsupportedPayload, To: p.event.To.String(), Err: err}
		return message.Envelope{}, false
	}
	e := message.Envelope{
		ID: c.ID, Type: c.Type, From: p.event.From.String(), To: p.event.To.String(), Body: plainBody(&c),
	}
	if e.ID == 0 {
		e.ID = newID()
	}
	if e.Type == message.None {
		e.Type = message.Event
	}
	p.path = Relay
	p.maybeSent = true
	return e, true
}

// post numbers a message, adds it to the outbox and passes it to the core.
func (o *outbox) post(p *posted) {
	p.event.From, p.event.To = o.loop.guess.correct(p.event.From), o.loop.guess.correct(p.event.To)
	o.last++
	p.event.Msg = o.last
	o.posted.put(p.event.Msg, p)
	o.waiting++
	if p.request != 0 {
		o.requests[p.request] = p.event.Msg
	}
	o.loop.tell(&p.event)
	if p.sent.stored != nil {
		o.loop.persistence.whenStored(p.markStored)
	}
}

// abandon fails a message with err without waiting for its outcome. If the core has the message, it may still be
// delivered.
func (o *outbox) abandon(p *posted, err error) {
	if p.settled {
		return
	}
	handled := o.loop.guess.fail(p, err)
	if handled {
		return
	}
	if p.request != 0 {
		o.loop.tell(&engine.AnswerReceived{Msg: p.event.Msg})
	}
	o.reject(p, err)
}

// repost passes messages to the core with the remainder of their deadlines.
func (o *outbox) repost(messages []*posted) {
	for _, p := range messages {
		p.event.Deadline = milliseconds(max(o.timeLeft(p), time.Millisecond))
		o.post(p)
	}
}
