package policy

import (
	"strconv"
	"strings"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/internal/order"
	"github.com/hyroute/hyroute/runtime/jsontext"
)

// Limits on the size of a policy.
const (
	maxRules  = 1000 // per question
	maxParams = 10_000
)

// An Error describes an invalid policy. Where is a path such as message.rules[2].condition.operator.
type Error struct{ Where, Problem string }

func (e *Error) Error() string {
	if e.Where == "" {
		return "policy: " + e.Problem
	}
	return "policy: " + e.Where + ": " + e.Problem
}

// Read parses a policy, which is one JSON object (docs/policy.md). The error is an *Error.
func Read(text []byte) (*Set, error) {
	switch head := string(text[:min(len(text), 3)]); {
	case head == "\ufeff":
		text = text[len(head):]
	case strings.HasPrefix(head, "\xff\xfe"), strings.HasPrefix(head, "\xfe\xff"):
		return nil, &Error{Problem: "the file is UTF-16; save it as UTF-8"}
	}
	root, problem := jsontext.Parse(text)
	if problem != "" {
		return nil, &Error{Problem: problem}
	}
	r := reader{}
	s := r.set(root)
	if r.err != nil {
		if strings.IndexByte(string(text), '\n') >= 0 { // a single line was probably serialised from an object
			r.err.Problem += jsontext.Position(text, locate(root, "", r.err.Where).Offset)
		}
		return nil, r.err
	}
	return s, nil
}

// locate returns the value at path, or its nearest ancestor. here is the path of v.
func locate(v *jsontext.Value, here, path string) *jsontext.Value {
	for i, child := range v.Items {
		next := item(here, i)
		if v.Kind == jsontext.Object {
			next = below(here, v.Keys[i])
		}
		if rest, ok := strings.CutPrefix(path, next); ok && (rest == "" || rest[0] == '.' || rest[0] == '[') {
			return locate(child, next, path)
		}
	}
	return v
}

// reader converts JSON values to rules and records the first error. After an error its results are meaningless.
type reader struct {
	question Question
	groups   *jsontext.Value
	timed    bool
	err      *Error
}

//go:noinline
func (r *reader) fail(where, problem string) {
	if r.err == nil {
		r.err = &Error{Where: where, Problem: problem}
	}
}

// The helpers that build error messages have many call sites. Inlining them would add 10 KB to the WebAssembly module.

//go:noinline
func item(where string, i int) string { return where + "[" + strconv.Itoa(i) + "]" }

//go:noinline
func below(where, key string) string {
	if where == "" {
		return key
	}
	return where + "." + key
}

// object records an error if v is not an object, or has a key that is not in names.
func (r *reader) object(v *jsontext.Value, where string, names ...string) {
	if !r.expect(v, jsontext.Object, where) {
		return
	}
	for _, key := range v.Keys {
		if index(names, key) < 0 {
			r.fail(below(where, key), "unknown key; "+list(names))
			return
		}
	}
}

// expect reports whether v is of that kind, and records an error if it is not.
//
//go:noinline
func (r *reader) expect(v *jsontext.Value, kind jsontext.Kind, where string) bool {
	if v.Kind != kind {
		r.fail(where, "expected "+kind.String()+", got "+v.Kind.String())
	}
	return v.Kind == kind
}

func index(names []string, name string) int {
	for i, n := range names {
		if n == name {
			return i
		}
	}
	return -1
}

func list(names []string) string {
	text := "expected one of "
	for i, name := range names {
		if i > 0 {
			text += ", "
		}
		text += name
	}
	return text
}

// word returns the index of the string v in names, ignoring case. If there is none, it records an error and returns 0.
func (r *reader) word(v *jsontext.Value, where string, names []string) int {
	if !r.expect(v, jsontext.String, where) {
		return 0
	}
	i := indexFold(names, v.Text)
	if i < 0 {
		r.fail(where, "unknown value "+jsontext.Quote(v.Text)+"; "+list(names))
		return 0
	}
	return i
}

func (r *reader) set(root *jsontext.Value) *Set {
	s := &Set{}
	r.object(root, "", append(questionNames[:], "groups")...)
	r.groups = root.Member("groups")
	if r.groups != nil && r.expect(r.groups, jsontext.Object, "groups") {
		for i := range r.groups.Items {
			r.expect(r.groups.Items[i], jsontext.Array, below("groups", r.groups.Keys[i]))
		}
	}
	for q, name := range questionNames {
		if v := root.Member(name); v != nil {
			r.question = Question(q)
			r.timed = false
			s.policies[q] = r.policy(v, name)
			s.policies[q].timed = r.timed
		}
	}
	return s
}

func (r *reader) policy(v *jsontext.Value, where string) (p policy) {
	r.object(v, where, "combiningAlgorithm", "rules")
	if name := v.Member("combiningAlgorithm"); name != nil {
		p.algorithm = algorithm(r.word(name, below(where, "combiningAlgorithm"), algorithmNames[:]))
	}
	rules := v.Member("rules")
	where = below(where, "rules")
	switch {
	case rules == nil:
		r.fail(where, "missing")
		return p
	case !r.expect(rules, jsontext.Array, where):
		return p
	case len(rules.Items) > maxRules:
		r.fail(where, "more than "+strconv.Itoa(maxRules)+" rules")
		return p
	}
	for i := range rules.Items {
		p.rules = append(p.rules, r.rule(rules.Items[i], i, item(where, i)))
	}
	order.Sort(len(p.rules), func(i, j int) bool { return p.rules[i].before(p.rules[j]) }, func(i, j int) {
		p.rules[i], p.rules[j] = p.rules[j], p.rules[i]
	})
	return p
}

func (r *reader) rule(v *jsontext.Value, number int, where string) *rule {
	x := &rule{number: number, priority: lowestPriority}
	r.object(v, where, "name", "scope", "target", "condition", "decision", "priority")
	if name := v.Member("name"); name != nil {
		r.expect(name, jsontext.String, below(where, "name"))
	}
	if priority := v.Member("priority"); priority != nil {
		x.priority = r.number(priority, below(where, "priority"))
	}
	x.own = r.target(v, where)
	if when := v.Member("condition"); when != nil {
		x.when = r.condition(when, below(where, "condition"))
	}
	x.decision = r.decision(v.Member("decision"), below(where, "decision"))
	return x
}

// target returns the address that a rule with scope hyperty is limited to, or the zero Address for a global rule.
func (r *reader) target(v *jsontext.Value, where string) address.Address {
	scope := v.Member("scope")
	target := v.Member("target")
	narrow := scope != nil && r.word(scope, below(where, "scope"), []string{"global", "hyperty"}) == 1
	where = below(where, "target")
	switch {
	case !narrow && target != nil:
		r.fail(where, "allowed only with scope hyperty")
	case narrow && target == nil:
		r.fail(where, "missing; scope hyperty needs an address")
	case narrow && r.question != Message && r.question != Path:
		r.fail(where, "allowed only in message and path rules")
	case narrow && r.expect(target, jsontext.String, where):
		a, err := address.Parse(target.Text)
		if err != nil {
			r.fail(where, err.Error())
		}
		return a
	}
	return address.Address{}
}

func (r *reader) decision(v *jsontext.Value, where string) Decision {
	switch {
	case v == nil:
		r.fail(where, "missing")
	case indexFold(yesWords, v.Text) >= 0:
		return Yes
	case indexFold(noWords, v.Text) >= 0:
		return No
	case r.question == Message && fold(v.Text) == "ask":
		return Ask
	case r.question == Message:
		r.fail(where, "expected true, false or \"ask\"")
	case r.question == Path:
		return pathDecisions[r.word(v, where, pathWords)]
	default:
		r.fail(where, "expected true or false")
	}
	return Open
}

// The decision keywords of Path rules, and the corresponding decisions.
var (
	pathWords     = []string{"ask", "never", "upgrade", "wait", "only"}
	pathDecisions = [...]Decision{Ask, No, Yes, Wait, Only}
)

// Answered converts an application's answer to a Decision. It accepts "yes", "no" and, for Path, the keywords of Path
// rules. It returns Ask for any other word.
func Answered(q Question, word string) Decision {
	switch word {
	case "yes":
		return Yes
	case "no":
		return No
	}
	if i := index(pathWords, word); i > 0 && q == Path {
		return pathDecisions[i]
	}
	return Ask
}

func (r *reader) number(v *jsontext.Value, where string) int {
	text := trim(v.Text)
	n, rest := digits(text)
	if text == "" || rest != "" || n >= lowestPriority {
		r.fail(where, "expected a non-negative integer")
	}
	return n
}

// digits parses the decimal number at the start of text, capped at lowestPriority. If there is no digit, rest equals
// text.
func digits(text string) (n int, rest string) {
	i := 0
	for ; i < len(text) && text[i] >= '0' && text[i] <= '9'; i++ {
		n = min(10*n+int(text[i]-'0'), lowestPriority)
	}
	return n, text[i:]
}

// condition reads {"attribute", "operator", "params"}, or ["and", ...], ["or", ...], ["not", ...].
func (r *reader) condition(v *jsontext.Value, where string) *condition {
	c := &condition{}
	if v.Kind == jsontext.Array {
		return r.combination(v, where)
	}
	r.object(v, where, "attribute", "operator", "params")
	about := v.Member("attribute")
	compare := v.Member("operator")
	params := v.Member("params")
	for i, x := range []*jsontext.Value{about, compare, params} {
		if x == nil {
			r.fail(below(where, [...]string{"attribute", "operator", "params"}[i]), "missing")
			return c
		}
	}
	place := below(where, "attribute")
	c.attribute = attribute(r.word(about, place, attributeNames[:]))
	if !c.attribute.availableIn(r.question) {
		r.fail(place, attributeNames[c.attribute]+" is not available in "+questionNames[r.question]+" rules")
	}
	place = below(where, "operator")
	c.operator = equals + operator(r.word(compare, place, operatorNames[equals:]))
	timed := c.attribute.isTime()
	if c.operator == like && timed || c.operator > like && !timed {
		r.fail(place, operatorNames[c.operator]+" cannot be used with "+attributeNames[c.attribute])
	}
	r.timed = r.timed || timed
	r.params(c, params, below(where, "params"))
	return c
}

func (r *reader) combination(v *jsontext.Value, where string) *condition {
	c := &condition{}
	if len(v.Items) < 2 {
		r.fail(where, "expected an operator (and, or, not) followed by conditions")
		return c
	}
	c.operator = operator(r.word(v.Items[0], item(where, 0), operatorNames[:equals]))
	if c.operator == not && len(v.Items) > 2 {
		r.fail(item(where, 2), `"not" takes exactly one condition`)
	}
	for i := 1; i < len(v.Items); i++ {
		c.parts = append(c.parts, r.condition(v.Items[i], item(where, i)))
	}
	return c
}

// params parses one value or a list of values. The operator "in" also accepts the name of a group.
func (r *reader) params(c *condition, v *jsontext.Value, where string) {
	if c.operator == in && v.Kind == jsontext.String {
		group := (*jsontext.Value)(nil)
		if r.groups != nil {
			group = r.groups.Member(v.Text)
		}
		if group == nil {
			r.fail(where, "unknown group "+jsontext.Quote(v.Text))
			return
		}
		where = below("groups", v.Text)
		v = group
	}
	items := []*jsontext.Value{v}
	if v.Kind == jsontext.Array {
		items = v.Items
	}
	wanted := 1
	if c.operator == between {
		wanted = 2
	}
	switch {
	case c.operator != in && len(items) != wanted:
		r.fail(where, operatorNames[c.operator]+" takes "+strconv.Itoa(wanted)+" value(s), got "+strconv.Itoa(len(items)))
		return
	case len(items) > maxParams:
		r.fail(where, "more than "+strconv.Itoa(maxParams)+" values")
		return
	}
	for i := range items {
		place := where
		if v.Kind == jsontext.Array {
			place = item(where, i)
		}
		if c.attribute.isTime() {
			c.numbers = append(c.numbers, r.timeOperand(c, items[i], place))
		} else if r.expect(items[i], jsontext.String, place) {
			c.texts = append(c.texts, r.text(c, items[i].Text, place))
		}
	}
	if index(c.texts, "*") >= 0 {
		c.operator = like // "*" matches everything
	}
}

// text returns the canonical form of a value that c's attribute is compared with.
func (r *reader) text(c *condition, text, where string) string {
	if c.attribute == user { // user names are compared verbatim
		if c.operator != like && text != "*" && strings.IndexByte(text, '*') >= 0 {
			r.needsLike(text, where)
		}
		return text
	}
	text = trim(text)
	if c.operator == like || text == "*" {
		return canonicalPattern(c.attribute, text)
	}
	var a address.Address
	var err error
	switch c.attribute {
	case sourceDomain, targetDomain:
		a, err = address.Parse("domain://" + text)
		text = a.Host()
	case sourceScheme, targetScheme:
		a, err = address.Parse(text + "://x/x")
		text = a.Scheme()
	default:
		a, err = address.Parse(text)
		text = a.String()
	}
	if err == nil && (strings.IndexByte(a.Host(), '*') >= 0 || strings.HasSuffix(text, "/*")) {
		r.needsLike(text, where)
	} else if err != nil {
		r.fail(where, err.Error())
	}
	return text
}

//go:noinline
func (r *reader) needsLike(pattern, where string) {
	r.fail(where, jsontext.Quote(pattern)+" is a pattern, which needs the operator like")
}
