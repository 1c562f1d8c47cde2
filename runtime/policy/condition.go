package policy

import "github.com/hyroute/hyroute/runtime/address"

// condition is one comparison, or a combination of conditions with "and", "or" or "not".
type condition struct {
	operator  operator
	attribute attribute
	texts     []string // operands for a text attribute
	numbers   []int    // operands for a time attribute
	parts     []*condition
}

type operator uint8

const (
	and operator = iota
	or
	not
	equals
	in
	like
	greaterThan
	lessThan
	between
)

var operatorNames = [...]string{"and", "or", "not", "equals", "in", "like", "greaterThan", "lessThan", "between"}

// attribute is a property of a message, peer or node that a condition can test.
type attribute uint8

const (
	source attribute = iota
	sourceDomain
	sourceScheme
	target
	targetDomain
	targetScheme
	peer
	user
	date
	weekday
	clock
)

var attributeNames = [...]string{
	"source", "domain", "scheme", "dst", "dstDomain", "dstScheme", "peer", "user", "date", "weekday", "time",
}

// isTime reports whether the attribute is a date, weekday or time.
func (a attribute) isTime() bool { return a >= date }

// availableIn reports whether the attribute is available in rules for the question q.
func (a attribute) availableIn(q Question) bool {
	switch a {
	case target, targetDomain, targetScheme:
		return q == Message || q == Path
	case peer:
		return q == Path
	case user:
		return q == Message
	}
	return true
}

func (a attribute) text(f *Facts) string {
	from := f.From
	switch a {
	case target, targetDomain, targetScheme:
		from = f.To
	case peer:
		return f.Peer.String()
	case user:
		return f.User
	}
	if from.IsZero() {
		return ""
	}
	switch a {
	case sourceDomain, targetDomain:
		return from.Domain()
	case sourceScheme, targetScheme:
		return from.Scheme()
	}
	return from.String()
}

// holds evaluates the condition. The user is known only for incoming messages. For other messages, a comparison with
// the user yields the argument unknown, and so does the negation of such a comparison.
func (c *condition) holds(f *Facts, unknown bool) bool {
	switch c.operator {
	case and:
		for i := range c.parts {
			if !c.parts[i].holds(f, unknown) {
				return false
			}
		}
		return true
	case or:
		for i := range c.parts {
			if c.parts[i].holds(f, unknown) {
				return true
			}
		}
		return false
	case not:
		return !c.parts[0].holds(f, !unknown)
	}
	if c.attribute.isTime() {
		return c.holdsAt(timeValue(c.attribute, f.Local))
	}
	if c.attribute == user && !f.Incoming {
		return unknown
	}
	text := c.attribute.text(f)
	if c.attribute == user && text == "" { // "*" means any user, and an anonymous sender has none
		return index(c.texts, "") >= 0
	}
	for _, t := range c.texts {
		if t == text || c.operator == like && matches(t, text) {
			return true
		}
	}
	return false
}

func (c *condition) testsUser() bool {
	for _, part := range c.parts {
		if part.testsUser() {
			return true
		}
	}
	return c.attribute == user
}

func (c *condition) maySingleOut(entity address.Address) bool {
	for _, part := range c.parts {
		if part.maySingleOut(entity) {
			return true
		}
	}
	for _, text := range c.texts {
		switch c.attribute {
		case sourceScheme, targetScheme, peer:
			return true
		case source, target:
			a, err := address.Parse(text)
			if c.operator == like && text != "*" || err == nil && a.Entity().ID() == entity.ID() {
				return true
			}
		}
	}
	return false
}

func (c *condition) holdsAt(n int) bool {
	switch c.operator {
	case greaterThan:
		return n > c.numbers[0]
	case lessThan:
		return n < c.numbers[0]
	case between:
		first, last := c.numbers[0], c.numbers[1]
		if first > last { // the range wraps around midnight or the end of the week
			return n >= first || n <= last
		}
		return n >= first && n <= last
	}
	for _, x := range c.numbers {
		if x == n {
			return true
		}
	}
	return false
}

// matches reports whether text matches pattern, in which * matches any text.
func matches(pattern, text string) bool {
	// star is the index of the last * seen in pattern, and back is where the text after that star's match begins.
	star := -1
	back := 0
	p := 0
	t := 0
	for t < len(text) {
		switch {
		case p < len(pattern) && pattern[p] == '*':
			star = p
			back = t
			p++
		case p < len(pattern) && pattern[p] == text[t]:
			p++
			t++
		case star >= 0:
			back++
			p = star + 1
			t = back
		default:
			return false
		}
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p == len(pattern)
}
