package apitest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/control"
)

// generousDeadline is for calls that must succeed: far more than they need, but less than the 30 s for which a reply
// to a departed peer is retried.
const generousDeadline = 15_000

// retransmissionTimeout is the least time after which a runtime sends a frame again.
const retransmissionTimeout = time.Second

// program is an application that keeps its name across restarts.
type program struct {
	*testbed.Runtime // the current run
	options          control.Options
	router           *testbed.Router // nil if it connects straight to the node
	newKey           bool            // the run has a new key, and the others may not have read the node's notice yet
}

// endpoint is an address and what the model knows about it.
type endpoint struct {
	owner   *program
	address string
	rank    int  // listeners send requests only to higher ranks, so requests never form a cycle
	closed  bool // not registered now
	busy    bool // its listener is blocked
}

func (e *endpoint) isMain() bool { return e.address == e.owner.Address }

// call is a send or request, with the runs that make and receive it.
type call struct {
	control.Call
	sender, receiver *testbed.Runtime
	nested           *call
	mayFail          bool // it races with a close or a restart; it must still settle in time, and truthfully
	throws           bool // it is a send, and its listener throws
	toNewKey         bool // the sender may still know the receiver by its previous key
	created          time.Time
}

// sentAgainToPreviousKey reports whether the outcome is that of a sender that stalled for a retransmission timeout
// before it read the node's notice. The sender then cannot tell whether the receiver's previous run got a copy.
func (c *call) sentAgainToPreviousKey(outcome control.Event) bool {
	inDoubt := outcome.Code == "no-such-runtime" && outcome.Maybe
	return c.toNewKey && inDoubt && time.Since(c.created) >= retransmissionTimeout
}

// model generates calls, and knows which of them must succeed.
type model struct {
	random    *rand.Rand
	endpoints []*endpoint
	calls     map[string]*call
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

func (m *model) oneIn(n int) bool { return m.random.IntN(n) == 0 }

// choose returns a random endpoint that is open, not blocked and passes the filters, or nil.
func (m *model) choose(filters ...func(*endpoint) bool) *endpoint {
	fit := slices.DeleteFunc(slices.Clone(m.endpoints), func(e *endpoint) bool { return e.closed || e.busy })
	for _, passes := range filters {
		fit = slices.DeleteFunc(fit, func(e *endpoint) bool { return !passes(e) })
	}
	if len(fit) == 0 {
		return nil
	}
	return pick(m.random, fit...)
}

func (m *model) kind() string { return pick(m.random, "send", "request") }
func (m *model) form() string { return pick(m.random, "text", "bytes", "json") }

func (m *model) newCall(kind string, from, to *endpoint, script control.Script, mayFail bool) *call {
	script.ID = fmt.Sprint("m", len(m.calls))
	c := &call{sender: from.owner.Runtime, receiver: to.owner.Runtime, mayFail: mayFail, Call: control.Call{
		ID: script.ID, Kind: kind, From: from.address, To: to.address, Form: m.form(), Body: encode(script),
		Deadline: generousDeadline,
	}}
	c.throws = script.Throw && kind == "send" && c.receiver.Driver.Language == "js"
	c.toNewKey = to.owner.newKey
	c.created = time.Now()
	if mayFail {
		c.Deadline = float64(20 + m.random.IntN(300))
	}
	if m.oneIn(8) {
		c.Lane = "other"
	}
	m.calls[c.ID] = c
	return c
}

// randomCall makes a call whose listener may be slow, throw, or make a further call. If any link of that chain
// involves the unstable program, all of it may fail.
func (m *model) randomCall(unstable *program) *call {
	chain, kinds := []*endpoint{m.choose(), m.choose()}, []string{m.kind()}
	for len(chain) < 4 && m.oneIn(4) {
		last := chain[len(chain)-1]
		if m.oneIn(3) {
			chain, kinds = append(chain, m.choose()), append(kinds, "send")
		} else if next := m.choose(func(e *endpoint) bool { return e.rank > last.rank }); next != nil {
			chain, kinds = append(chain, next), append(kinds, "request")
		}
	}
	mayFail := slices.ContainsFunc(chain, func(e *endpoint) bool { return e.owner == unstable })
	var inner *call
	for i, kind := range slices.Backward(kinds) {
		script := control.Script{Throw: m.oneIn(8), Sleep: pick(m.random, 0, 0, 0, 0, 1, 20)}
		if m.oneIn(40) {
			script.Padding = strings.Repeat(".", 40_000)
		}
		if inner != nil {
			script.Nested = &inner.Call
		}
		outer := m.newCall(kind, chain[i], chain[i+1], script, mayFail)
		outer.nested, inner = inner, outer
	}
	return inner
}
