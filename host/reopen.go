package host

import (
	"errors"
	"fmt"

	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/stubs"
)

// checkGuess checks the guessed domain against a status change of the connection to the runtime's own node. If the node
// serves another domain that the options allow, checkGuess replaces the core and returns true; the caller must then
// discard the status change. If the connection is live or has failed for good, the parked endpoints and messages go to
// the current core.
func (l *loop) checkGuess(c stubs.Changed) bool {
	other, ok := errors.AsType[*stubs.DomainError](c.Err)
	if ok && l.runtime.options.checkDomain(other.Got, l.runtime.node) == nil {
		if err := l.reopen(other.Got); err != nil {
			l.coreFailed(err)
		} else {
			l.confirmDomain()
		}
		return true
	}
	if c.Status == stubs.Live {
		l.confirmDomain()
	}
	if c.Status == stubs.Live || c.Status == stubs.Failed {
		messages, endpoints := l.guess.end()
		for _, e := range endpoints {
			if l.endpoints.get(e.at()) == e {
				l.tell(&engine.EndpointRegistered{Address: e.at()})
			}
		}
		l.outbox.repost(messages)
	}
	return false
}

// confirmDomain records in the store that the domain is no longer a guess.
func (l *loop) confirmDomain() {
	if err := markGuess(l.runtime.options.Store, false); err != nil {
		l.reportProblem(err.Error())
	}
}

// reopen replaces the core, whose domain is fixed, with one for the node's real domain. The old core never reached
// the node, so its endpoints and pending messages can simply be given to the new one.
func (l *loop) reopen(domain string) error {
	r := l.runtime
	l.steps()
	if l.phase == stopped {
		return nil
	}
	l.reportProblem(fmt.Sprintf("the node serves domain %q, not %q as assumed; this runtime's addresses change", domain,
		r.domain))
	l.transports.disconnect()
	l.deliveries.dropAll()
	l.guess.wrong = r.domain
	l.guess.real = domain
	l.generation++
	if err := l.setDomain(domain); err != nil {
		return err
	}

	// The store keeps the old state until the new one is complete.
	old := l.core
	storage := l.persistence
	l.persistence = nil
	defer func() { l.persistence = storage }()
	effects, err := l.startCore(nil)
	if err != nil {
		return err
	}
	for _, e := range effects {
		l.do(e)
	}
	l.policy.repeat(l)
	parked, _ := l.guess.end()
	l.outbox.repost(l.outbox.recall(l.endpoints.move()))
	l.queries.repeat(l)
	l.steps()
	l.persistence = storage
	err = l.persistence.storeState()
	l.outbox.repost(parked)
	return errors.Join(err, old.Close())
}

// recall empties the outbox of the old core. It returns the messages that no listener can have seen, which are safe to
// post again. unread holds the numbers of the local messages that were still in a mailbox.
func (o *outbox) recall(unread map[uint64]bool) (unsent []*posted) {
	for _, p := range o.posted.all() {
		msg := p.event.Msg
		switch {
		case p.settled:
		case p.maybeSent: // the message left through the node of another domain
			o.reject(p, &Error{Code: SessionReset, To: p.event.To.String(), Maybe: true})
		case p.content != nil && (p.path != Local || unread[msg]):
			o.withdraw(p)
			unsent = append(unsent, p)
		case p.request == 0:
			o.settle(&engine.Settle{Msg: msg, Outcome: "delivered"})
		default: // a local listener has the request and can still reply
			p.event.From, p.event.To = o.loop.guess.correct(p.event.From), o.loop.guess.correct(p.event.To)
			inbox := o.runtime.inbox
			o.runtime.clock.after(milli(engine.Instant(p.event.Answer))-o.elapsed(p), func() {
				inbox.put(task(func(*loop) { o.failUnanswered(msg) }))
			})
		}
		o.release(msg)
	}
	return unsent
}
