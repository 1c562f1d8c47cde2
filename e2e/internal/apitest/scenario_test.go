package apitest

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/control"
)

// scenario performs the random steps of one seed.
type scenario struct {
	model
	t    reporter
	runs []*testbed.Runtime // in the order of their start
	log  []string
}

func play(t reporter, sys system, seed int) {
	s := &scenario{t: t, model: model{random: rand.New(rand.NewPCG(uint64(seed), 0)), calls: map[string]*call{}}}
	defer s.dump()
	var programs []*program
	routed := s.oneIn(3)
	for _, letter := range "abc" {
		name := fmt.Sprintf("s%d%c", seed, letter)
		p := &program{options: control.Options{URL: sys.node, Name: name, Key: name}}
		if routed {
			p.router = testbed.StartRouter(t, sys.node)
			p.options.URL = p.router.URL
		}
		if *traceDir != "" {
			p.options.Trace = filepath.Join(*traceDir, name)
		}
		programs = append(programs, p)
		s.start(p, pick(s.random, sys.drivers[:]...))
		for _, suffix := range []string{"", pick(s.random, "-extra", "/part")} {
			e := &endpoint{owner: p, address: p.Address + suffix, rank: s.random.Int(), closed: suffix != ""}
			s.endpoints = append(s.endpoints, e)
			if e.closed && !s.oneIn(3) {
				s.toggle(e)
			}
		}
	}
	steps := []func(){s.traffic, s.changeEndpoint, s.restartIdle, s.restartBusy, s.blockListener, s.useDestination}
	if routed {
		steps = append(steps, s.loseSockets, s.loseSockets, s.loseSockets, s.interruptSubscriber, s.interruptSubscriber)
	}
	for range 4 {
		pick(s.random, steps...)()
	}
	s.traffic()
	for _, p := range programs {
		p.Do("close", "")
	}
	judge(t, s.runs, s.calls)
}

func (s *scenario) note(format string, args ...any) {
	s.log = append(s.log, fmt.Sprintf(format, args...))
}

// dump prints the steps of a failed seed, and the events too when it runs alone.
func (s *scenario) dump() {
	if !s.t.Failed() && !runsOneSeed() {
		return
	}
	for _, run := range s.runs {
		for _, e := range run.Events() {
			if e.Kind != control.Done && (runsOneSeed() || e.Error != "") {
				s.note("%s at %s: %s %s %s %s", run.Address, run.URL[:26], e.Kind, e.ID, e.Outcome, e.Error)
			}
		}
	}
	for _, line := range s.log {
		fmt.Fprintln(s.t.Output(), line)
	}
}

func (s *scenario) start(p *program, driver *testbed.Driver) {
	s.note("start %s in %s with key %s", p.options.Name, driver.Language, p.options.Key)
	p.Runtime = driver.Connect(s.t, p.options).Listen()
	s.runs = append(s.runs, p.Runtime)
}

func (s *scenario) stop(p *program) {
	s.note("close %s", p.options.Name)
	p.Do("close", "")
	for _, e := range s.endpoints {
		e.closed = e.closed || e.owner == p
	}
}

// resume starts a stopped program under its old name, with the same key or a new one.
func (s *scenario) resume(p *program) {
	p.newKey = s.oneIn(2)
	if p.newKey {
		p.options.Key += "+"
	}
	s.start(p, p.Driver)
	if !p.newKey {
		s.syncWithNode()
	}
	for _, e := range s.endpoints {
		if e.owner == p && e.isMain() {
			e.closed = false
		} else if e.owner == p && s.oneIn(2) {
			s.toggle(e)
		}
	}
}

// syncWithNode has every program make a round trip to the node. A sender that has not yet read the node's notice of a
// restart cannot tell which run of that key gets its message, so `maybe` is the right outcome until then.
func (s *scenario) syncWithNode() {
	for _, e := range s.endpoints {
		if e.isMain() {
			e.owner.Do("register", testbed.Unique("sync"))
			e.owner.newKey = false
		}
	}
}

func (s *scenario) toggle(e *endpoint) {
	op := "unregister"
	if e.closed {
		op = "register"
	}
	s.note("%s %s", op, e.address)
	e.owner.Do(op, e.address)
	e.closed = !e.closed
}

func (s *scenario) post(c *call) *call {
	for link, indent := c, "  "; link != nil; link, indent = link.nested, indent+"  " {
		s.note("%s%s: %s %s -> %s, %g ms %s", indent, link.ID, link.Kind, link.From, link.To, link.Deadline, link.Lane)
	}
	c.sender.Post(c.Call)
	return c
}

func (s *scenario) postMany(unstable *program) (calls []*call) {
	s.note("traffic")
	for range 2 + s.random.IntN(8) {
		calls = append(calls, s.post(s.randomCall(unstable)))
	}
	return calls
}

func (s *scenario) traffic() { expectOutcomes(s.t, s.postMany(nil)...) }

// changeEndpoint registers or closes an endpoint, and sends to it.
func (s *scenario) changeEndpoint() {
	e := pick(s.random, slices.DeleteFunc(slices.Clone(s.endpoints), (*endpoint).isMain)...)
	s.toggle(e)
	c := s.post(s.newCall(s.kind(), s.choose(), e, control.Script{}, e.closed))
	expectOutcomes(s.t, c)
	if e.closed && c.sender.Await(control.Settled, c.ID).Outcome == "delivered" {
		s.t.fault(wrong, "%s was delivered to a closed endpoint", c.ID)
	}
}

// restartIdle restarts a program between two rounds of traffic. Nothing is in doubt, so nothing may fail.
func (s *scenario) restartIdle() {
	s.traffic()
	p := s.choose().owner
	s.stop(p)
	s.resume(p)
	s.traffic()
}

// restartBusy restarts a program amid traffic. Calls that do not involve it must succeed.
func (s *scenario) restartBusy() {
	p := s.choose().owner
	calls := s.postMany(p)
	s.stop(p)
	s.resume(p)
	expectOutcomes(s.t, calls...)
	// A program whose first contact came just before the restart gets no notice of it. It learns from the new run, and
	// what it sends until then is in doubt.
	to := s.choose(func(e *endpoint) bool { return e.owner == p && e.isMain() })
	for _, from := range s.endpoints {
		if from.isMain() && from != to {
			c := s.newCall("send", from, to, control.Script{}, true)
			c.Deadline = generousDeadline
			expectOutcomes(s.t, s.post(c))
		}
	}
}

// loseSockets lets the sockets of one or two programs die in silence amid traffic. Nothing may fail.
func (s *scenario) loseSockets() {
	// A notice that dies with the socket leaves messages to the former owner of a name in doubt.
	if slices.ContainsFunc(s.endpoints, func(e *endpoint) bool { return e.owner.newKey }) {
		s.syncWithNode()
	}
	calls := s.postMany(nil)
	for range 1 + s.random.IntN(2) {
		victim := s.choose()
		s.note("lose the socket of %s", victim.owner.options.Name)
		victim.owner.router.Forget()
		// An idle program would find out by heartbeat, which takes too long for many seeds.
		to := s.choose(func(e *endpoint) bool { return e.owner != victim.owner })
		calls = append(calls, s.post(s.newCall("send", victim, to, control.Script{}, false)))
	}
	expectOutcomes(s.t, append(calls, s.postMany(nil)...)...)
}

// blockListener holds one listener, with messages queued behind it, while all other traffic must go on. Then the
// listener continues, possibly after its endpoint was closed or its requester left.
func (s *scenario) blockListener() {
	blocked := s.choose()
	requester := s.choose(func(e *endpoint) bool { return e.owner != blocked.owner })
	closes := !blocked.isMain() && s.oneIn(2)
	leaves := !closes && s.oneIn(2)
	gate := testbed.Unique("gate")
	s.note("block %s", blocked.address)
	first := s.post(s.newCall("request", requester, blocked, control.Script{Gate: gate}, false))
	awaitReceipt(s.t, first)
	blocked.busy = true
	var queued []*call
	for range 1 + s.random.IntN(3) {
		from := s.choose(func(e *endpoint) bool { return !leaves || e.owner != requester.owner })
		queued = append(queued, s.post(s.newCall(s.kind(), from, blocked, control.Script{}, closes)))
	}
	if s.oneIn(3) { // expires in the queue
		expectOutcomes(s.t, s.post(s.newCall(s.kind(), s.choose(), blocked, control.Script{}, true)))
	}
	s.traffic()
	switch {
	case closes:
		s.toggle(blocked)
	case leaves:
		s.stop(requester.owner)
	default:
		queued = append(queued, first)
	}
	s.note("unblock")
	blocked.owner.Do("unblock", gate)
	blocked.busy = false
	expectOutcomes(s.t, queued...)
	if leaves {
		s.resume(requester.owner)
	}
}

// useDestination sends a burst through a queue or topic, and leaves the consumer for close to release.
func (s *scenario) useDestination() {
	name := testbed.Unique(pick(s.random, "queue", "topic") + ":///d")
	producer, consumer := s.choose().owner, s.choose().owner
	s.note("%s from %s to %s", name, producer.options.Name, consumer.options.Name)
	consumer.Do("consume", name)
	var ids, bodies []string
	for i := range 3 {
		bodies = append(bodies, fmt.Sprintf(`{"n":%d}`, i))
		ids = append(ids, producer.Post(control.Call{Kind: "publish", To: name, Form: s.form(), Body: bodies[i]}))
	}
	for _, id := range ids {
		expectSuccess(s.t, producer.Await(control.Settled, id))
	}
	var got []string
	for _, e := range consumer.Find(len(ids), func(e control.Event) bool { return e.To == name }) {
		got = append(got, e.Body)
	}
	if producer.Driver.Language == "go" { // its calls block, so each ran in its own goroutine
		slices.Sort(got)
	}
	if !slices.Equal(got, bodies) {
		s.t.fault(altered, "%s delivered %q, want %q", name, got, bodies)
	}
}

// interruptSubscriber breaks a subscriber's socket amid small and large messages. It must get each once and in order.
func (s *scenario) interruptSubscriber() {
	s.syncWithNode()
	prefix := testbed.Unique("topic:///d")
	name, filter := prefix+".a", prefix+pick(s.random, ".a", ".*", ".#")
	producer, consumer := s.choose().owner, s.choose().owner
	s.note("%s from %s to %s, whose socket breaks", filter, producer.options.Name, consumer.options.Name)
	consumer.Do("consume", filter)
	var bodies, got []string
	breakAt := s.random.IntN(8)
	for i := range 8 {
		if i == breakAt {
			pick(s.random, consumer.router.Cut, consumer.router.Forget)()
		}
		padding := strings.Repeat(".", pick(s.random, 0, 0, 0, 3000, 80_000))
		bodies = append(bodies, fmt.Sprintf(`{"n":%d,"p":%q}`, i, padding))
		id := producer.Post(control.Call{Kind: "publish", To: name, Form: s.form(), Body: bodies[i]})
		expectSuccess(s.t, producer.Await(control.Settled, id))
	}
	// An idle program would find out by heartbeat, which takes too long for many seeds.
	id := consumer.Post(control.Call{Kind: "publish", To: name, Form: "json", Body: "{}"})
	expectSuccess(s.t, consumer.Await(control.Settled, id))
	bodies = append(bodies, "{}")
	for _, e := range consumer.Find(len(bodies), func(e control.Event) bool { return e.To == name }) {
		got = append(got, e.Body)
	}
	if !slices.Equal(got, bodies) {
		s.t.fault(altered, "%s delivered %.10q, want %.10q", name, got, bodies)
	}
}
