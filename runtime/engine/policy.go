package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/policy"
	"github.com/hyroute/hyroute/runtime/resolver"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// senderShare limits one remote sender to 1/senderShare of the Numbers.Inquiries prompts that may be open.
const senderShare = 4

// policyGate installs the application's rules, and holds messages while the application decides an "ask" rule.
type policyGate struct {
	*env
	inbox *inbox

	rules   string // source text of the rules in force
	prompts []*prompt
}

// prompt is an open question to the application, with the messages that depend on it.
type prompt struct {
	unmarked
	timer // the timeout of the question; the timer's ID is also the job number
	gate  *policyGate

	about    resolver.Inquiry
	outgoing sendQueue
	incoming arrivalQueue
	plain    []JSONReceived

	plainChanges snapshot.Sublist
}

// replace installs new rules and re-evaluates the held messages. If the rules are invalid, the previous rules stay in
// force. It reports whether it installed the rules.
func (g *policyGate) replace(ev *PolicyGiven) bool {
	if err := g.install(ev.Rules); err != nil {
		g.emit(&PolicyTaken{Job: ev.Job, Problem: err.Error()})
		return false
	}
	g.emit(&PolicyTaken{Job: ev.Job})
	for _, p := range g.prompts { // ranges over the old slice, so it skips prompts that the new rules open
		p.end()
	}
	return true
}

func (g *policyGate) install(rules string) (err error) {
	var set *policy.Set
	if rules != "" {
		if set, err = policy.Read([]byte(rules)); err != nil {
			return err
		}
	}
	g.rules = rules
	g.resolver.SetPolicy(set)
	return nil
}

// ask finds or opens a prompt. It returns nil if too many are open.
func (g *policyGate) ask(about resolver.Inquiry) *prompt {
	for _, p := range g.prompts {
		if p.about == about {
			return p
		}
	}
	if len(g.prompts) >= g.numbers.Inquiries {
		return nil
	}
	p := &prompt{timer: timer{id: g.jobs.start(nil)}, gate: g, about: about}
	g.prompts = append(g.prompts, p)
	g.emit(&AskApplication{
		Job: p.id, Question: about.Question.String(), From: about.From, To: about.To, Peer: about.Peer,
	})
	g.timers.set(p, g.now+g.numbers.Answer)
	return p
}

// askIncoming is like ask, but for an incoming message. It also returns nil if the sender has used up its share of the
// prompts, whichever of its addresses it uses. peer is the sender's runtime, or zero for a plain message.
func (g *policyGate) askIncoming(from, to, peer address.Address) *prompt {
	about := resolver.Inquiry{Question: policy.Message, From: from, To: to}
	sender := from.Entity()
	open := 0
	for _, p := range g.prompts {
		if p.about == about {
			return p
		}
		if p.about.From.Entity() == sender || len(p.incoming.list()) > 0 && p.incoming.list()[0].Peer == peer {
			open++
		}
	}
	if open >= g.numbers.Inquiries/senderShare {
		return nil
	}
	return g.ask(about)
}

func (g *policyGate) holdOutgoing(m *message, about resolver.Inquiry) {
	p := g.ask(about)
	if p == nil || p.outgoing.full(m, &g.numbers) {
		m.reject("too-many", false)
		return
	}
	p.outgoing.add(m)
	m.waitIn(p, m.deadline, "expired")
}

func (g *policyGate) holdIncoming(a *arrival) (held bool) {
	p := g.askIncoming(a.From, a.To, a.Peer)
	held = p != nil
	if held {
		p.incoming.add(a)
	}
	return held
}

func (g *policyGate) holdPlain(ev *JSONReceived) (held bool) {
	p := g.askIncoming(ev.From, ev.To, address.Address{})
	held = p != nil && len(p.plain) < g.numbers.Handed
	if held {
		p.plain = append(p.plain, *ev)
	}
	return held
}

// judgeCopy holds nothing, because the copy stays with the host.
func (g *policyGate) judgeCopy(ev *CopyReceived) {
	decision := "yes"
	switch g.resolver.AdmitsCopy(ev.From, ev.To, ev.User) {
	case policy.No:
		decision = "no"
	case policy.Ask:
		decision = Undecided
		if p := g.askIncoming(ev.From, ev.To, address.Address{}); p == nil {
			decision = "no"
		}
	}
	g.emit(&CopyJudged{Job: ev.Job, Decision: decision})
}

// answered applies the application's decision. It ignores a decision that is not valid for the question.
func (g *policyGate) answered(ev *ApplicationAnswered) {
	for _, p := range g.prompts {
		if d := policy.Answered(p.about.Question, ev.Decision); p.id == ev.Job && d != policy.Ask {
			g.resolver.Answer(p.about, d, 0)
			p.end()
			return
		}
	}
}

// misrouted returns the messages to an entity that await a path decision about a runtime other than owner.
func (g *policyGate) misrouted(entity, owner address.Address) (list []*message) {
	for _, p := range g.prompts {
		if !p.about.Peer.IsZero() && p.about.Peer != owner {
			list = p.outgoing.appendFor(list, entity)
		}
	}
	return list
}

// rejectSuperseded rejects the messages to domains in which a duplicate instance has replaced this runtime.
func (g *policyGate) rejectSuperseded(replaced func(domain string) bool) {
	for _, p := range g.prompts {
		for _, m := range p.outgoing.list() {
			if replaced(m.to.Domain()) && !g.resolver.Listens(m.to) {
				m.reject(superseded, true)
			}
		}
	}
}

func (g *policyGate) dropSession(id uint64) {
	for _, p := range g.prompts {
		p.incoming.dropSession(g.env, id)
	}
}

// restarted drops the held incoming messages and makes all prompts time out at the end of this Step. By then, the
// remaining events of the Step have installed the new run's rules.
func (g *policyGate) restarted() {
	g.rules = ""
	for _, p := range g.prompts {
		p.incoming = arrivalQueue{}
		p.plain = nil
		p.plainChanges = snapshot.Sublist{}
		g.timers.set(p, max(g.now, 1))
	}
}

func (g *policyGate) snapshotRules(c *snapshot.Codec) {
	c.String(&g.rules)
	if !c.Reading() {
		return
	}
	err := g.install(g.rules)
	if err != nil && !c.Since(8) {
		// Format 7 may hold rules that this version rejects. Refuse all messages until the new run sets its own rules.
		err = g.install(`{"message":{"rules":[{"decision":false}]}}`)
	}
	if err != nil {
		c.Fail(err)
	}
}

func (g *policyGate) snapshot(c *snapshot.Codec, o *outbox) {
	g.prompts = snapshotEach(c, g.prompts, func(p *prompt) {
		c.Uint64(&p.id)
		p.about.Snapshot(c)
		c.Uint64(&p.due)
		p.outgoing.snapshot(c, o, p)
		p.incoming.snapshot(c)
		snapshot.LongSlice(c, &p.plainChanges, &p.plain, func(ev *JSONReceived) {
			ev.From, ev.To = p.about.From, p.about.To
			snapshotNumbers(c, &ev.JSON, &ev.Stub)
			snapshotUser(c, &ev.User)
		})
		if c.Reading() {
			p.gate = g
			g.timers.set(p, p.due)
		}
	})
}

func (p *prompt) remove(m *message) { p.outgoing.remove(m) }

// timeout treats a question that the application has not answered as denied. The denial lasts for Numbers.Answer.
func (p *prompt) timeout() {
	p.gate.resolver.Answer(p.about, policy.No, p.gate.numbers.Answer)
	p.end()
}

// end closes the prompt, and resumes its held messages under the current rules and cached decisions.
func (p *prompt) end() {
	g := p.gate
	for i, other := range g.prompts {
		if other == p {
			g.prompts = append(g.prompts[:i:i], g.prompts[i+1:]...)
			break
		}
	}
	p.stopTimer()
	for _, a := range p.incoming.list() {
		g.inbox.resume(a)
	}
	for i := range p.plain {
		g.inbox.receivePlain(&p.plain[i])
	}
	for _, m := range p.outgoing.take() {
		m.resume()
	}
}
