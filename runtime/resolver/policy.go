package resolver

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/policy"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// SetPolicy replaces the rules and discards the application's cached answers. A nil Set means no rules.
func (r *Resolver) SetPolicy(s *policy.Set) {
	r.last = decision{}
	r.admitted = incomingDecision{}
	r.rules = s
	r.answers = nil
	r.answerChanges = snapshot.List{}
	r.policyChanges++
}

// Succeed continues the counters of the previous run's resolver, so that its route numbers, hints and policy versions
// are not mistaken for current ones.
func (r *Resolver) Succeed(former *Resolver) {
	r.route.Number = former.route.Number
	r.entries.removed = former.entries.removed + 1 // invalidates hints into the former cache
	if former.policyChanges > 0 {
		r.policyChanges = former.policyChanges + 1
	}
}

// Era returns the policy version, which changes whenever a rule may give a different answer. It is 0 if no policy was
// ever set.
func (r *Resolver) Era() uint64 {
	if r.rules == nil || !r.rules.Timed() {
		return r.policyChanges << 32
	}
	return r.policyChanges<<32 | (r.wall+r.now-r.wallAt)/60_000
}

// SetClock sets the local wall-clock time, in ms since 1970 as if that clock showed UTC.
func (r *Resolver) SetClock(local uint64) {
	r.last = decision{}
	r.admitted = incomingDecision{}
	r.wall = local
	r.wallAt = r.now
	if r.rules != nil {
		r.policyChanges++
	}
}

// decide evaluates the policy for a question, using the application's cached answer if a rule says to ask. until is
// when the decision expires, or 0 if it holds until the rules change.
func (r *Resolver) decide(q policy.Question, f policy.Facts) (d policy.Decision, until uint64) {
	if r.rules == nil {
		return policy.Open, 0
	}
	f.Local = r.wall + r.now - r.wallAt
	until = r.rules.Until(q, f.Local)
	if until != 0 {
		until += r.now - f.Local
	}
	d = r.rules.Decide(q, &f)
	if d == policy.Ask {
		about := Inquiry{q, f.From, f.To, f.Peer}
		for _, a := range r.answers {
			if a.about == about && (a.until == 0 || r.now < a.until) {
				return a.decision, earlier(until, a.until)
			}
		}
	}
	return d, until
}

// earlier returns the earlier of two times, where 0 means never.
func earlier(a, b uint64) uint64 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// consult calls decide for the route being computed, and makes the cached route expire no later than the decision.
func (r *Resolver) consult(q policy.Question, f policy.Facts) policy.Decision {
	d, until := r.decide(q, f)
	r.last.until = earlier(r.last.until, until)
	return d
}

// Inquiry is a question that the rules leave to the application.
type Inquiry struct {
	Question       policy.Question
	From, To, Peer address.Address // as in policy.Facts
}

// answer is the application's cached answer to an Inquiry.
type answer struct {
	about    Inquiry
	decision policy.Decision
	until    uint64 // expiry time; 0 means until the rules change
	key      uint64 // in records; 0 once the answer is removed
}

// Answer caches the application's decision. lasts is the decision's lifetime in ms; 0 means until the rules change. If
// the cache is full, Answer evicts the oldest answer.
func (r *Resolver) Answer(about Inquiry, d policy.Decision, lasts uint64) {
	r.policyChanges++
	a := &answer{about: about, decision: d}
	if lasts > 0 {
		a.until = r.now + lasts
	}
	replaced := 0
	for replaced < len(r.answers) && r.answers[replaced].about != about {
		replaced++
	}
	if replaced < len(r.answers) {
		r.removeAnswer(replaced)
	} else if len(r.answers) >= r.numbers.Answers {
		r.removeAnswer(0)
	}
	r.addAnswer(a)
	r.last = decision{}
	r.admitted = incomingDecision{}
}

func (r *Resolver) addAnswer(a *answer) {
	r.lastAnswer++
	a.key = r.lastAnswer
	r.answers = append(r.answers, a)
	r.answerChanges.Mark(a.key, a)
}

func (r *Resolver) removeAnswer(i int) {
	a := r.answers[i]
	r.answerChanges.Mark(a.key, a)
	a.key = 0
	r.answers = append(r.answers[:i], r.answers[i+1:]...)
}

// incomingDecision caches the last policy decision about an incoming message.
type incomingDecision struct {
	from, to address.Address
	user     string
	until    uint64
	decision policy.Decision
}

// Admits returns the policy's decision on an incoming message from an anonymous sender. Every decision except policy.No
// and policy.Ask allows delivery.
func (r *Resolver) Admits(from, to address.Address) policy.Decision {
	return r.AdmitsUser(from, to, "")
}

// AdmitsUser is Admits for a sender with a verified user.
func (r *Resolver) AdmitsUser(from, to address.Address, user string) policy.Decision {
	if r.rules == nil {
		return policy.Open
	}
	a := &r.admitted
	if a.from != from || a.to != to || a.user != user || a.until != 0 && r.now >= a.until {
		d, until := r.decide(policy.Message, policy.Facts{From: from, To: to, Incoming: true, User: user})
		*a = incomingDecision{from, to, user, until, d}
	}
	return a.decision
}

// AdmitsCopy is AdmitsUser for a message that a service has copied. Only rules that test the user can add anything to
// the decision about the service's own message.
func (r *Resolver) AdmitsCopy(from, to address.Address, user string) policy.Decision {
	if !r.rules.TestsUser() {
		return policy.Open
	}
	return r.AdmitsUser(from, to, user)
}

// Welcomes reports whether the policy lets a runtime have a direct connection with this one. If no rule applies, the
// result is the argument known.
func (r *Resolver) Welcomes(runtime address.Address, known bool) bool {
	d, _ := r.decide(policy.Peer, policy.Facts{From: runtime})
	return d == policy.Yes || d == policy.Open && known
}

// MayUse reports whether the node of a domain may be used. The runtime's own domain and those given to New are always
// allowed. Other domains need a rule that allows them, and are limited to Numbers.Nodes.
func (r *Resolver) MayUse(domain string) bool {
	if domain == r.self.Domain() {
		return true
	}
	if r.domains[domain] || r.rules == nil {
		return r.domains[domain]
	}
	if r.nodes[domain] == 0 && r.extraNodes() >= r.numbers.Nodes {
		return false
	}
	node, err := address.Parse("domain://" + domain)
	return err == nil && r.consult(policy.Node, policy.Facts{From: node}) == policy.Yes
}

// extraNodes counts the nodes in use whose domains were not given to New.
func (r *Resolver) extraNodes() (n int) {
	for domain := range r.nodes {
		if domain != r.self.Domain() && !r.domains[domain] {
			n++
		}
	}
	return n
}
