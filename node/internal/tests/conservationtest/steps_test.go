package conservationtest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

func (r *run) step() {
	p := pick(r, r.pools()...)
	switch n := r.IntN(100); {
	case n < 38:
		r.sendSome()
	case n < 42:
		r.purge(pick(r, append(r.queues, r.dead)...))
	case n < 50:
		r.requeue()
	case n < 55:
		r.browse(pick(r, r.queues...))
	default:
		if p.session == nil {
			r.attach(p, true)
		}
		if r.take(p.session, pick(r, 0, 3, 10, 60)); r.chance(60) {
			r.detach(p)
		}
	}
}

// spell writes the name of a queue or topic for a protocol.
func (r *run) spell(protocol, name string) string {
	switch {
	case !slices.Contains(r.topics, name):
		return "queue:///" + name
	case protocol == testclient.MQTT:
		return strings.ReplaceAll(name, ".", "/")
	}
	return "topic:///" + name
}

// login fills in what l leaves out.
func (r *run) login(l testclient.Login) testclient.Login {
	if l.Node = r.node; l.ID == "" {
		l.ID = fmt.Sprint(r.prefix, "-client", r.next())
	}
	if l.Token == "" {
		l.Token = r.node.token(r.prefix)
	}
	return l
}

func (r *run) connect(protocol string, l testclient.Login) testclient.Client {
	l = r.login(l)
	if protocol == testclient.Native {
		return r.native.Another(l)
	}
	return testclient.Connect(protocol, l)
}

func (r *run) newMessage(protocol string) *message {
	m := &message{
		id: fmt.Sprint("m", r.next()), size: pick(r, 10, 10, 300, 2000, 20_000), priority: pick(r, 4, 4, 4, 4, 0, 9),
		colour: pick(r, colours...),
	}
	if protocol != testclient.MQTT {
		m.group = pick(r, "", "", "", "a", "b")
	}
	switch n := r.IntN(100); {
	case n < 6:
		m.delay = pick(r, 3*time.Millisecond, 30*time.Millisecond, never)
	case n < 12 && protocol != testclient.MQTT:
		m.ttl = pick(r, time.Millisecond, 50*time.Millisecond)
	case n < 30:
		m.ttl = never
	}
	return m
}

func (r *run) send(c testclient.Client, protocol, to string, m *message) error {
	r.logf("  %s: %d bytes, priority %d, %s, group %q, delay %v, ttl %v",
		m.id, m.size, m.priority, m.colour, m.group, m.delay, m.ttl)
	m.began = time.Now()
	return c.Send(testclient.Message{
		To: r.spell(protocol, to), Body: m.body(), Headers: map[string]string{"colour": m.colour},
		Priority: &m.priority, Group: m.group, Delay: m.delay, TTL: m.ttl,
	})
}

// confirm enters messages into the model, or checks that a limit explains their refusal.
func (r *run) confirm(to string, mayBeFull bool, err error, all ...*message) bool {
	if err != nil {
		r.logf("  refused: %v", err)
		if !strings.Contains(err.Error(), "limits.memory") && !mayBeFull && !(r.node.disk > 0 && diskFull(err)) {
			panic("no limit explains the refusal")
		}
		r.tally["refused"]++
		return false
	}
	for _, m := range all {
		m.confirmed = time.Now()
		r.route(to, m)
	}
	return true
}

func (r *run) sendSome() {
	to, count, protocol := pick(r, r.topics...), pick(r, 1, 4, 12, 30), pick(r, testclient.Protocols...)
	if r.chance(50) {
		to = pick(r, r.queues...).name
	}
	mayBeFull := r.mayRefuse(to, count)
	if mayBeFull { // the others would wait ten seconds for room
		protocol = testclient.Native
	}
	c := r.connect(protocol, testclient.Login{})
	defer c.Close()
	if stomp, ok := c.(*testclient.STOMPClient); ok && r.chance(50) {
		r.transact(stomp, to, count)
		return
	}
	r.logf("%s sends to %s", protocol, to)
	for range count {
		if m := r.newMessage(protocol); !r.confirm(to, mayBeFull, r.send(c, protocol, to, m), m) {
			return
		}
	}
}

func (r *run) transact(c *testclient.STOMPClient, to string, count int) {
	commit := r.chance(75)
	r.logf("a transaction sends to %s (commit %t)", to, commit)
	var all []*message
	c.Begin()
	for i := range count {
		all = append(all, r.newMessage(testclient.STOMP))
		if !r.confirm(to, false, r.send(c, testclient.STOMP, to, all[i])) {
			return
		}
	}
	if err := c.End(commit); commit {
		r.confirm(to, false, err, all...)
		r.tally["transactions"]++
	}
}

// flood gives the absent subscribers of a topic without limits more than a queue holds in memory by default.
func (r *run) flood() {
	i := slices.IndexFunc(r.subscriptions, func(p *pool) bool { return p.limit == 0 })
	if i < 0 {
		return
	}
	to, c := r.subscriptions[i].topic, r.connect(testclient.STOMP, testclient.Login{})
	defer c.Close()
	r.logf("stomp floods %s", to)
	for range 66 {
		m := &message{id: fmt.Sprint("m", r.next()), size: 1 << 20, priority: 4, colour: "red"}
		must(0, r.send(c, testclient.STOMP, to, m))
		r.confirm(to, false, nil, m)
	}
	r.tally["floods"]++
	r.audit()
}

// attach starts a session. Unless it is varied, that has one consumer, which takes everything.
func (r *run) attach(p *pool, varied bool) {
	s := &session{
		pool: p, began: time.Now(), backlog: p.places,
		receipts: make(chan receipt, 1000), groups: map[string]*consumer{},
	}
	protocols, credit := []string{pick(r, testclient.Protocols...)}, 20
	if p.topic != "" {
		protocols[0] = p.protocol
	}
	if varied {
		if credit = pick(r, 1, 3, 20); p.topic == "" {
			s.colour = pick(r, "", "", "red", "green")
		}
		if p.topic == "" && r.chance(25) {
			protocols = append(protocols, pick(r, testclient.Protocols...))
		} else if protocols[0] == testclient.MQTT || protocols[0] == testclient.AMQP {
			s.limited = p != r.dead && r.chance(25)
		}
	}
	r.logf("%v consume %s (credit %d, selector %q, size limit %t)", protocols, p, credit, s.colour, s.limited)
	p.session = s
	for _, e := range p.entries {
		s.expose(e)
	}
	for _, protocol := range protocols {
		r.addConsumer(s, protocol, credit)
	}
}

func (r *run) addConsumer(s *session, protocol string, credit int) {
	p, c := s.pool, &consumer{protocol: protocol, latest: map[string]int{}}
	l := testclient.Login{Manual: true, Credit: credit}
	l.Receive = func(d *testclient.Delivery) { s.receipts <- receipt{d, c, time.Now()} }
	if s.limited {
		l.MaxSize = sizeLimit
	}
	from, colour := p.name, s.colour
	if p.topic != "" {
		l.ID, l.Durable, from, colour = p.name, true, p.topic, p.colour
	}
	source := testclient.Source{From: r.spell(protocol, from)}
	if colour != "" {
		source.Selector = "colour = '" + colour + "'"
	}
	c.Client = r.connect(protocol, l)
	s.consumers = append(s.consumers, c)
	must(0, c.Subscribe(source))
}

func (r *run) detach(p *pool) {
	r.logf("the consumers of %s leave", p)
	for _, c := range p.session.consumers {
		c.Close()
	}
	await(func() string {
		if _, consumers := r.census(); consumers[p] > 0 {
			return p.name + " still has a consumer"
		}
		return ""
	})
	p.session.end()
}

func (r *run) receive(s *session) (*entry, receipt) {
	select {
	case got := <-s.receipts:
		e := r.identify(s.pool, got.Delivery)
		s.check(e, got)
		return e, got
	case <-time.After(*patience):
		i := slices.IndexFunc(s.pool.entries, func(e *entry) bool { return e.certain() && s.wants(e) })
		panic(fmt.Sprintf("%s does not deliver %s, which is LOST or blocked", s.pool, s.pool.entries[i].id))
	}
}

// take has the consumers handle up to count messages.
func (r *run) take(s *session, count int) {
	for ; count > 0 && (s.owed() > 0 || len(s.receipts) > 0); count-- {
		e, got := r.receive(s)
		outcome := pick(r, testclient.Return, testclient.Reject)
		if r.chance(60) || outcome == testclient.Return && got.by.protocol == testclient.MQTT ||
			outcome == testclient.Reject && (got.by.protocol == testclient.Native || s.pool == r.dead) {
			outcome = testclient.Accept
		}
		r.settle(s.pool, e, got, outcome)
	}
	for _, c := range s.consumers {
		c.Flush()
	}
}

func (r *run) settle(p *pool, e *entry, got receipt, outcome testclient.Outcome) {
	r.logf("  %s from %s: %s", e.id, p, outcome)
	reason := fmt.Sprint("reason ", r.next())
	if c, ok := got.by.Client.(*testclient.STOMPClient); ok && r.chance(20) {
		c.Begin() // an aborted outcome has no effect
		got.Settle(testclient.Accept, "")
		must(0, c.End(false))
		c.Begin()
		defer func() { must(0, c.End(true)) }()
	}
	switch got.Settle(outcome, reason); {
	case outcome == testclient.Accept:
		p.remove(e)
		r.tally["acknowledged"]++
	case outcome == testclient.Reject:
		e.doom(reason)
	case got.by.protocol == testclient.AMQP: // its modified outcome has no reason
		e.returned = true
		p.fail(e, "")
	default:
		e.returned = true
		p.fail(e, reason)
	}
}

// browse returns the waiting entries of a queue, and checks that they are all there if nobody consumes it.
func (r *run) browse(p *pool) (shown []*entry) {
	r.logf("%s is browsed", p)
	request := testclient.Fields{"do": "browse", "at": r.spell(testclient.Native, p.name)}
	for {
		page := must(r.native.Ask(request, ""))
		for _, m := range page.Messages {
			d := &testclient.Delivery{Body: string(m.Body), Headers: testclient.HeadersOf(m.Properties)}
			shown = append(shown, r.identify(p, d))
		}
		if request["position"] = page.Position; len(page.Messages) == 0 {
			break
		}
	}
	for _, e := range p.entries {
		if p.session == nil && e.certain() && (e.immortal || e.delay == 0) && !slices.Contains(shown, e) {
			panic(fmt.Sprintf("browsing %s does not show %s, which is LOST", p, e.id))
		}
	}
	return shown
}

func (r *run) anyDoomed() bool {
	return slices.ContainsFunc(r.sources(), func(p *pool) bool {
		return slices.ContainsFunc(p.entries, func(e *entry) bool { return e.doomed })
	})
}

func (r *run) purge(p *pool) {
	if r.dead.session == nil {
		r.browse(r.dead)
	}
	if p.session != nil || p == r.dead && r.anyDoomed() || p.count((*entry).certain) == 0 {
		return // the model could not tell which messages went, or the queue may not exist
	}
	r.logf("%s is purged", p)
	must(r.native.Ask(testclient.Fields{"do": "purge", "at": r.spell(testclient.Native, p.name)}, ""))
	for _, e := range slices.Clone(p.entries) {
		if e.optional = true; !e.doomed {
			p.remove(e)
			r.tally["purged"]++
		}
	}
}

// requeue moves the dead letters that were seen. A full queue may refuse some, so it looks which have gone.
func (r *run) requeue() {
	if r.dead.session != nil {
		return
	}
	for _, p := range r.sources() {
		if p.session != nil && (p.session.limited || r.chance(50)) {
			r.detach(p) // a size limit would send a message back at once
		}
	}
	before := r.browse(r.dead)
	if len(before) == 0 || r.anyDoomed() && r.dead.limit != len(before) {
		return // a letter that arrives now could be moved unseen
	}
	request := testclient.Fields{"do": "requeue", "at": r.spell(testclient.Native, r.dead.name), "limit": len(before)}
	answer, err := r.native.Ask(request, "")
	r.logf("%d dead letters are requeued (%v)", answer.Count, err)
	for _, e := range before {
		e.optional = true // for the next look
	}
	after, moved := r.browse(r.dead), 0
	for _, e := range before {
		if e.optional = false; !slices.Contains(after, e) {
			r.revive(e)
			moved++
		}
	}
	if moved != answer.Count {
		panic(fmt.Sprintf("%d dead letters have gone", moved))
	}
}
