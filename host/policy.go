package host

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/policy"
)

// SetPolicy replaces the routing policy, which says which messages may pass and which paths they may take
// (docs/policy.md). rules is JSON, or empty for no policy. An invalid policy changes nothing, and the BadOption error
// names the rule and the field.
func (r *Runtime) SetPolicy(ctx context.Context, rules string) error {
	var problem string
	ask := func(l *loop, job uint64) { l.tell(l.policy.give(job, rules)) }
	err := r.query(ctx, newQuery(ask, func(_ *loop, e engine.Effect) bool {
		problem = e.(*engine.PolicyTaken).Problem
		if problem == "" {
			r.layers.port.usePolicy(rules)
		}
		return true
	}))
	if err == nil && problem != "" {
		return &Error{Code: BadOption, Err: errors.New(problem)}
	}
	return err
}

// checkPolicy validates Options.Policy, so that Connect can fail before it creates anything.
func (o *Options) checkPolicy() error {
	if o.Policy == "" {
		return nil
	}
	if _, err := policy.Read([]byte(o.Policy)); err != nil {
		return &Error{Code: BadOption, Err: err}
	}
	return nil
}

// policyState holds the current policy, and tracks the local time that the core uses for time-based rules. The loop
// owns it.
type policyState struct {
	rules string
	// clockSet is true once the current core has been given the local time. ahead is the local time minus the core's
	// clock at the latest update, in ms.
	clockSet bool
	offset   int64
}

// give returns the event that passes rules to the core. Valid rules are remembered for repeat.
func (p *policyState) give(job uint64, rules string) engine.Event {
	if _, err := policy.Read([]byte(rules)); err == nil || rules == "" {
		p.rules = rules
	}
	return &engine.PolicyGiven{Job: job, Rules: rules}
}

// hasNodeRules reports whether the policy decides which other domains may be used.
func (p *policyState) hasNodeRules() bool {
	var sections struct{ Node any }
	return json.Unmarshal([]byte(p.rules), &sections) == nil && sections.Node != nil
}

// repeat passes the current policy to a core that has replaced the previous one.
func (p *policyState) repeat(l *loop) {
	p.clockSet = false
	if p.rules != "" {
		l.tell(p.give(0, p.rules))
	}
}

// localTime returns a ClockSet event to put at the start of a step, or nil if none is needed. A core needs the event
// when it first has a policy, and whenever a change of the clock or the time zone has moved the local time by more than
// a second.
func (p *policyState) localTime(l *loop) engine.Event {
	if p.rules == "" {
		return nil
	}
	wall := l.runtime.options.Clock()
	_, zone := wall.Zone()
	local := wall.UnixMilli() + int64(zone)*1000
	ahead := local - int64(l.clock.now())
	if d := ahead - p.offset; p.clockSet && d <= 1000 && d >= -1000 {
		return nil
	}
	p.clockSet = true
	p.offset = ahead
	return &engine.ClockSet{Local: uint64(max(local, 0))}
}

// A Question is passed to Options.Decide when a rule's decision is "ask" (docs/policy.md).
type Question struct {
	About    string // "message": may messages pass from From to To? "path": which path may they take?
	From, To string
	Peer     string // for "path": the receiving runtime
}

// These are the answers that Options.Decide may give to a Question.
const (
	Yes     = "yes"
	No      = "no"
	Upgrade = "upgrade" // for a path: the relay at once, direct when possible; the same as Yes
	Wait    = "wait"    // for a path: wait for a direct connection, and use the relay if that fails
	Only    = "only"    // for a path: direct only
	Never   = "never"   // for a path: relay only; the same as No
)

// askApplication calls Options.Decide in a new goroutine, and passes the answer to the core. Without Options.Decide,
// the answer is No.
func askApplication(l *loop, e *engine.AskApplication) {
	decide := l.runtime.options.Decide
	if decide == nil {
		l.tell(&engine.ApplicationAnswered{Job: e.Job, Decision: No})
		return
	}
	generation := l.generation
	go func() {
		answer := decide(Question{About: e.Question, From: e.From.String(), To: e.To.String(), Peer: e.Peer.String()})
		l.runtime.inbox.put(applicationInput{e.Job, answer, generation})
	}()
}

// applicationInput is the answer of Options.Decide.
type applicationInput struct {
	job        uint64
	answer     string
	generation uint8
}

func (in applicationInput) apply(l *loop) {
	if in.generation == l.generation {
		l.tell(&engine.ApplicationAnswered{Job: in.job, Decision: in.answer})
	}
}
