package accesstest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node/destinations"
)

var deadLetters = target{kind: queue, name: name{"dead"}}

// A durable is a subscription that its user can resume, with the rights that it has then.
type durable struct {
	protocol, id, spelled string
	user                  *user
	key                   *identity.Key
	from                  target
	pool                  *pool // nil while it does not exist
}

func (r *run) step() {
	u, protocol := pick(r.generator, r.users...), pick(r.generator, testclient.Protocols...)
	switch n := r.IntN(116); {
	case n < 4:
		r.send(r.root, testclient.HTTP)
	case n < 23:
		r.send(r.root, protocol)
	case n < 27:
		r.send(u, testclient.HTTP)
	case n < 38:
		r.send(u, protocol)
	case n < 60:
		r.subscribe(u, protocol)
	case n < 66:
		r.subscribeDurably(u, protocol)
	case n < 74:
		r.useDecoy(u, protocol)
	case n < 77:
		r.useTemporary(u, protocol)
	case n < 81:
		r.changeRights(u)
	case n < 84:
		r.rejectAll()
	case n < 93:
		r.administer(u)
	case n < 97:
		r.leaveWill(u)
	case n < 102:
		r.leaveWill(r.users[0])
	case n >= 115:
		r.sendBehindStaleToken(u)
	case n >= 112:
		r.tryWithoutLogin()
	case n < 105 && len(r.wills) > 0:
		r.publishWill(pick(r.generator, r.wills...))
	case len(r.consumers) > 0:
		if c := pick(r.generator, r.consumers...); c.pool == nil || !c.pool.from.temporary {
			r.disconnect(c)
		}
	}
}

func (r *run) target() target {
	t := target{kind: pick(r.generator, queue, topic, topic), name: r.name()}
	if t.kind == topic && r.chance(12) {
		t.queue = "q"
	} else if t.kind == topic {
		t.remote = r.site.peered && r.chance(12)
	}
	return t
}

// spellFor uses a bare name only where it must mean the queue: the user cannot learn of a topic with that name.
func (r *run) spellFor(u *user, protocol string, t target) string {
	return r.spell(protocol, t, !r.exists(target{kind: topic, name: t.name}) || !u.rights.know(topic, t.name))
}

func (r *run) send(u *user, protocol string) {
	t := r.target()
	want := r.judge(u.rights, send, t)
	if len(r.temporaries) > 0 && r.chance(20) {
		t, want = pick(r.generator, r.temporaries...), accepted
	}
	l, to := letter{id: fmt.Sprint("m", r.next()), to: t}, r.spellFor(u, protocol, t)
	retain := protocol != "stomp" && protocol != "amqp" && !t.isQueue() && !t.remote && !t.temporary && r.chance(50)
	asWill := protocol == "mqtt" && !t.remote && r.chance(30)
	r.logf("%s sends %s to %s by %s (retain %t, will %t)", u.name, l.id, to, protocol, retain, asWill)
	login := r.login(u, nil)
	var err error
	if asWill {
		var first *testclient.MQTTClient
		if first, err = testclient.ConnectMQTT(login, new(sending(to, l.id, retain))); err == nil {
			must(testclient.ConnectMQTT(login, nil)).Close() // taking the session over publishes the will
		}
		first.Drop()
	} else if protocol == testclient.HTTP {
		err = testclient.Post(login, t.kind+"s", sending(to, l.id, retain))
		r.tally["by http"]++
	} else if protocol == "native" {
		err = r.native(u).Send(sending(to, l.id, retain))
	} else {
		c := testclient.Connect(protocol, login)
		err = c.Send(sending(to, l.id, retain))
		c.Close()
	}
	if r.expect(want, err) {
		r.deliver(l, retain)
	}
}

func (r *run) source() target {
	t := r.target()
	if !t.isQueue() && r.chance(65) {
		t.name = r.pattern()
	} else if t.kind == queue && r.chance(10) {
		t = deadLetters
	}
	return t
}

func (r *run) judgeSource(u *user, t target, shared bool) verdict {
	if t.name.isPattern() {
		return u.rights.mayReceive(t.name, shared || t.remote)
	}
	return r.judge(u.rights, consume, t)
}

func (r *run) newConsumer(u *user, protocol string) (*consumer, testclient.Login) {
	c := &consumer{number: r.next(), protocol: protocol, user: u}
	return c, r.login(u, c)
}

func (r *run) subscribe(u *user, protocol string) {
	t, group := r.source(), ""
	var p *pool
	if (protocol == "mqtt" || protocol == "amqp") && !t.isQueue() && !t.remote && !u.configured && r.chance(35) {
		group = fmt.Sprint(r.prefix, "g", r.next())
		for _, other := range r.consumers { // MQTT groups are open to all users
			if other.group != "" && other.protocol == protocol && (protocol == "mqtt" || other.user == u) {
				t, group, p = other.pool.from, other.group, other.pool
			}
		}
	}
	t.remote = t.remote && !u.configured // after a reload, the node may or may not see that it has the whole pattern
	c, login := r.newConsumer(u, protocol)
	from := r.spellFor(u, protocol, t)
	r.logf("consumer %d: %s subscribes to %s by %s (group %q)", c.number, u.name, from, protocol, group)
	c.Client = testclient.Connect(protocol, login)
	if !r.expect(r.judgeSource(u, t, group != ""), c.Subscribe(source{From: from, Group: group})) {
		r.attach(c, nil)
		return
	}
	if c.group = group; t.isQueue() {
		p = r.open(t)
	} else if r.open(t); p == nil {
		p = &pool{from: t}
		if r.subscriptions = append(r.subscriptions, p); group == "" {
			r.start(p, u, protocol)
		}
	}
	r.attach(c, p)
}

// start gives a private subscription its user's rights and, where the protocol has them, the retained messages.
func (r *run) start(p *pool, u *user, protocol string) {
	if p.narrow(u.rights); protocol == "native" || protocol == "mqtt" {
		r.prime(p)
	}
}

func (r *run) subscribeDurably(u *user, protocol string) {
	for _, d := range r.durables {
		if (d.pool == nil || d.pool.consumers == 0) && r.chance(50) {
			r.changeRights(d.user)
			r.resume(d)
			return
		}
	}
	if u.configured { // a reload would race with the node noticing that it is offline
		u = r.users[1]
	}
	d := &durable{protocol: protocol, id: fmt.Sprint(r.prefix, "d", r.next()), user: u, key: must(identity.New())}
	d.from = target{kind: topic, name: pick(r.generator, r.name(), r.pattern(), r.pattern())}
	d.spelled = r.spell(protocol, d.from, false)
	r.durables = append(r.durables, d)
	r.resume(d)
}

// resume subscribes, receives what has been collected, and often goes offline again.
func (r *run) resume(d *durable) {
	c, login := r.newConsumer(d.user, d.protocol)
	login.ID, login.Key, login.Durable = d.id, d.key, true
	r.logf("consumer %d: %s resumes %s on %s by %s", c.number, d.user.name, d.id, d.spelled, d.protocol)
	want := r.judgeSource(d.user, d.from, false)
	c.Client = testclient.Connect(d.protocol, login)
	if !r.expect(want, c.Subscribe(source{From: d.spelled})) {
		if d.protocol == "mqtt" && d.pool != nil { // the session loses the filter and its messages
			*d.pool, d.pool = pool{from: d.from}, nil
		}
		r.attach(c, nil)
		r.disconnect(c)
		return
	}
	if r.open(d.from); d.pool == nil {
		d.pool = &pool{from: d.from, lasting: true}
		r.subscriptions = append(r.subscriptions, d.pool)
	}
	r.start(d.pool, d.user, d.protocol)
	if r.attach(c, d.pool); r.chance(70) {
		r.settle()
		r.disconnect(c)
	}
}

// useDecoy spells an ordinary name as a temporary one. Whatever the node answers, it must not reach the ordinary one.
func (r *run) useDecoy(u *user, protocol string) {
	t := r.source()
	t.temporary, t.remote = true, false
	c, login := r.newConsumer(u, protocol)
	login.Durable = protocol != "amqp" && r.chance(20)
	at, group := r.spell(protocol, t, false), ""
	for _, other := range r.consumers {
		if other.group != "" && other.protocol == protocol {
			t.kind, t.name, t.queue = topic, other.pool.from.name, ""
			at, group = r.spell(protocol, t, false), other.group
		}
	}
	r.logf("consumer %d: %s subscribes and sends to %s by %s (group %q)", c.number, u.name, at, protocol, group)
	c.Client, c.decoy = testclient.Connect(protocol, login), true
	r.attach(c, nil)
	if r.expect(either, c.Subscribe(source{From: at, Group: group})) {
		r.expect(either, c.Send(sending(at, decoyBody, true)))
	}
}

// useTemporary creates a temporary destination, and has another client try to read it by its name.
func (r *run) useTemporary(u *user, protocol string) {
	c, login := r.newConsumer(u, "native")
	owner, t := testclient.ConnectNative(login), target{kind: pick(r.generator, queue, topic), temporary: true}
	at := must(owner.Ask(fields{"do": "temporary", "at": routings[t.kind]}, "")).At
	r.logf("consumer %d: %s owns a temporary %s, and root tries it by %s", c.number, u.name, t.kind, protocol)
	must(0, owner.Subscribe(source{From: at}))
	t.name, c.Client = name{at[strings.LastIndexByte(at, '/')+1:]}, owner
	p := r.open(t)
	if p == nil {
		p = &pool{from: t}
		r.subscriptions = append(r.subscriptions, p)
	}
	r.attach(c, p)
	r.temporaries = append(r.temporaries, t)

	other, login := r.newConsumer(r.root, protocol)
	other.Client = testclient.Connect(protocol, login)
	r.attach(other, nil)
	if t.kind == topic && r.chance(50) {
		r.expect(accepted, other.Subscribe(source{From: "topic:///" + t.name[0]})) // a different destination
	} else {
		r.expect(forbidden, other.Subscribe(source{From: at}))
	}
}

// changeRights affects later tokens, or by a reload all connections of the configured user.
func (r *run) changeRights(u *user) {
	u.rights = r.rights()
	r.logf("%s has the rights %v", u.name, u.rights)
	if !u.configured {
		r.logOut(u)
		return
	}
	for _, c := range slices.Clone(r.consumers) {
		if c.user == u && c.withdrawn { // or the new rights would race with its end
			r.disconnect(c)
		} else if c.user == u {
			c.Flush() // or a consumer that is ended would return what it has acknowledged
		}
	}
	settings := &r.site.settings
	if settings.Users, settings.Auth.Grants = nil, nil; !u.granted {
		settings.Users = []destinations.User{{Name: u.name, Rights: r.write(u.rights)}}
	} else if len(u.rights) > 0 {
		team := destinations.Condition{"team": {u.name}}
		settings.Auth.Grants = []destinations.Grant{{When: team, Rights: r.write(u.rights)}}
	}
	for _, node := range r.site.nodes {
		must(0, node.Reload())
	}
	for _, c := range slices.Clone(r.consumers) {
		switch p := c.pool; {
		case c.user != u || p == nil || p.from.temporary:
		case r.judgeSource(u, p.from, false) == forbidden:
			r.tally["withdrawn"]++
			c.pool, c.withdrawn = nil, true
			p.consumers--
		case !p.from.isQueue():
			p.narrow(u.rights)
		}
	}
}
