package policy

import "github.com/hyroute/hyroute/runtime/address"

// Question is a kind of decision that rules make. Each question has its own rules.
type Question uint8

// The questions, in the order in which they are asked for a message.
const (
	Message Question = iota // may this message pass? Asked at both the sender and the receiver
	Node                    // may the node of that domain be used?
	Path                    // how may a message travel to that runtime?
	Peer                    // may that runtime have a direct connection with this one?
	questions
)

var questionNames = [questions]string{"message", "node", "path", "peer"}

// String returns the question's key in a policy document.
func (q Question) String() string { return questionNames[q] }

// Decision is the answer to a question.
type Decision uint8

// The decisions. Wait and Only apply to Path only, and Ask to Message and Path.
const (
	Open Decision = iota // no rule applies; the caller uses its default
	No                   // deny; for Path: use the relay only
	Yes                  // allow; for Path: use the relay until a direct connection is ready
	Wait                 // hold messages until a direct connection is ready or has failed (strict step 18)
	Only                 // use a direct connection, or do not send
	Ask                  // the application decides
)

// Facts are the values that conditions test.
type Facts struct {
	From, To address.Address // the message's addresses; for Peer and Node, From is the peer or node
	Peer     address.Address // for Path: the recipient's runtime
	Local    uint64          // the time on the local wall clock: ms since 1970, as if that clock showed UTC
	Incoming bool            // the message is from another runtime; only then is User known
	User     string          // the verified user of its sender; empty if anonymous
}

// Set holds all the rules of a runtime. A nil Set has no rules.
type Set struct {
	policies [questions]policy
}

// policy holds the rules for one question, sorted by priority.
type policy struct {
	algorithm algorithm
	rules     []*rule
	timed     bool // some condition depends on the time
}

// algorithm selects the deciding rule when several rules apply.
type algorithm uint8

const (
	blockOverrides algorithm = iota // any rule that denies, otherwise the first rule
	allowOverrides                  // the first rule that does not deny, otherwise deny
	firstApplicable
)

var algorithmNames = [...]string{"blockOverrides", "allowOverrides", "firstApplicable"}

type rule struct {
	decision Decision
	priority int             // lower values come first
	number   int             // position in the document; breaks ties
	own      address.Address // the local address that the rule is limited to; zero for all
	when     *condition      // nil: always
}

// last is the priority of a rule that specifies none.
const lowestPriority = 1 << 30

func (r *rule) before(other *rule) bool {
	return r.priority < other.priority || r.priority == other.priority && r.number < other.number
}

// decide returns the rule's decision, or Open if the rule does not apply. The user of a recipient is not known, so a
// rule that tests the user may let an outgoing message pass, but never stops one. Otherwise a list of allowed users
// would block the responses to those users.
func (r *rule) decide(f *Facts) Decision {
	switch {
	case !r.own.IsZero() && r.own != f.From && r.own != f.To:
		return Open
	case r.when == nil || r.when.holds(f, false):
		return r.decision
	case !f.Incoming && r.decision != No && r.when.holds(f, true):
		return Yes
	}
	return Open
}

// Decide answers a question. It returns Open if no rule applies.
func (s *Set) Decide(q Question, f *Facts) Decision {
	if s == nil {
		return Open
	}
	p := &s.policies[q]
	first := Open
	for _, r := range p.rules {
		decision := r.decide(f)
		if decision == Open {
			continue
		}
		if p.algorithm == firstApplicable || (decision == No) == (p.algorithm == blockOverrides) {
			return decision
		}
		if first == Open {
			first = decision
		}
	}
	return first
}

// Until returns when a decision made at the time local expires, on the clock of Facts.Local. It returns 0 if the
// question's rules do not depend on the time.
func (s *Set) Until(q Question, local uint64) uint64 {
	if s == nil || !s.policies[q].timed {
		return 0
	}
	return (local/minute + 1) * minute
}

// Timed reports whether any rule depends on the time.
func (s *Set) Timed() bool {
	for q := range s.policies {
		if s.policies[q].timed {
			return true
		}
	}
	return false
}

// TestsUser reports whether any rule depends on the sender's user.
func (s *Set) TestsUser() bool {
	if s == nil {
		return false
	}
	for _, r := range s.policies[Message].rules {
		if r.when != nil && r.when.testsUser() {
			return true
		}
	}
	return false
}

// MaySingleOut reports whether the rules may treat the entity, with its paths, differently from the runtimes of its
// domain that no rule names.
func (s *Set) MaySingleOut(entity address.Address) bool {
	if s == nil {
		return false
	}
	for q := range s.policies {
		for _, r := range s.policies[q].rules {
			named := !r.own.IsZero() && r.own.Entity().ID() == entity.ID()
			if named || r.decision == Ask || r.when != nil && r.when.maySingleOut(entity) {
				return true
			}
		}
	}
	return false
}
