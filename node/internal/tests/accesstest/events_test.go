package accesstest

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/destinations"
)

var (
	logChanged = name{"$SYS", "events", "log", "changed"}
	logDeleted = name{"$SYS", "events", "log", "deleted"}
	allEvents  = name{"$SYS", "events", anyWords}
)

// aboutEvents reports whether a name or pattern spells out the prefix of events. No other pattern matches them.
func (n name) aboutEvents() bool { return len(n) >= 2 && slices.Equal(n[:2], allEvents[:2]) }

// The other tests run with events too, so their wildcards would show a leak.
func TestOnlyThePermittedReadEventsAndNobodyWritesThem(t *testing.T) {
	tier.Integration(t)
	tally := map[string]int{}
	for seed := tier.FirstSeed(); seed < tier.FirstSeed()+seedCount(12, 10); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { // on a site of its own, since all seeds use these topics
			s := newSite(t, 1)
			s.settings.Events = destinations.Events{Publish: []string{"logs"}, LogInterval: time.Millisecond}
			s.addPeer()
			s.start()
			newOperatorRun(t, s, seed, tally).playEvents()
		})
	}
	if t.Log(tally); tally["events"] == 0 || tally["forgeries"] == 0 {
		t.Error("no seed had an event and a forgery")
	}
}

func (r *run) playEvents() {
	r.used = []name{logChanged, logDeleted}
	r.root.rights = append(rights{{allEvents, "", uses}}, allRights...)
	for _, u := range r.users { // what users had before there were events, and perhaps more
		u.rights = append(r.rights(), right{name{anyWords}, "", uses}, right{name{"$SYS", anyWords}, "", uses})
	}
	r.watchEvents(r.root, testclient.STOMP, allEvents, testclient.Accept)
	r.watchEvents(r.root, testclient.STOMP, allEvents, testclient.Reject)
	login := r.login(r.root, nil)
	writer := must(host.Connect(context.Background(), login.Node.URL(), host.Options{NoDirect: true, Token: login.Token}))
	defer writer.Close()
	for range stepsPerSeed {
		u, protocol := pick(r.generator, r.users...), pick(r.generator, testclient.Protocols...)
		switch r.IntN(4) {
		case 0:
			r.causeEvents(writer)
		case 1:
			r.forgeEvent(pick(r.generator, u, r.root), pick(r.generator, protocol, protocol, protocol, testclient.HTTP))
		default:
			r.watchEvents(u, protocol, pick(r.generator, logChanged, r.pattern(), r.pattern()), testclient.Accept)
		}
		r.settle()
	}
	r.disconnectAll()
	for _, state := range must(r.native(r.root).Ask(fields{"do": "list", "at": "queue:///#"}, "")).List {
		if state.Waiting > 0 {
			panic(fmt.Sprintf("a rejected event has reached %+v", state))
		}
	}
	r.logOut(append(r.users, r.root)...)
}

// watchEvents subscribes. A pattern that reaches no event may be accepted for the other names that it matches.
func (r *run) watchEvents(u *user, protocol string, pattern name, outcome testclient.Outcome) {
	c, login := r.newConsumer(u, protocol)
	login.Durable, login.Key, login.Manual = r.chance(30), must(identity.New()), true
	login.Receive = func(d *testclient.Delivery) {
		var e struct {
			Type string
			Data struct{ Room string }
		}
		d.Settle(outcome, "")
		if json.Unmarshal([]byte(d.Body), &e) == nil {
			d.Body = e.Type + " " + e.Data.Room
		}
		r.receipts <- receipt{c, d.Body}
	}
	p := &pool{from: target{kind: topic, name: pattern}, rights: u.rights}
	want := either
	if p.wants(letter{to: target{name: logChanged}}) || p.wants(letter{to: target{name: logDeleted}}) {
		want = accepted
	} else if pattern.aboutEvents() && (!pattern.isPattern() || !slices.ContainsFunc(u.rights, func(x right) bool {
		return x.pattern.aboutEvents()
	})) {
		want = forbidden
	}
	from := r.spell(protocol, p.from, false)
	r.logf("consumer %d: %s, with %v, subscribes to %s by %s", c.number, u.name, u.rights, from, protocol)
	c.Client = testclient.Connect(protocol, login)
	if r.expect(want, c.Subscribe(source{From: from})) {
		r.subscriptions = append(r.subscriptions, p)
	} else {
		p = nil
	}
	r.attach(c, p)
}

func (r *run) causeEvents(writer *host.Runtime) {
	ctx, room := context.Background(), fmt.Sprint("room", r.next())
	r.logf("the log of %s is written and deleted", room)
	log := must(must(writer.Join(ctx, room, host.JoinOptions{})).OpenLog(ctx, host.RoomLogOptions{Live: true}))
	must(0, log.Append(ctx, "entry"))
	must(0, log.Delete(ctx))
	r.deliver(letter{id: "log.changed " + room, to: target{kind: topic, name: logChanged}}, false)
	r.deliver(letter{id: "log.deleted " + room, to: target{kind: topic, name: logDeleted}}, false)
	r.tally["events"] += 2
}

// forgeEvent tries each way to a topic: a send, also retained, in a transaction or through a peer; a will; a requeue.
func (r *run) forgeEvent(u *user, protocol string) {
	t := target{kind: topic, name: logChanged, queue: pick(r.generator, "", "", "", "q"), remote: r.chance(20)}
	m := sending(r.spell(protocol, t, false), "forged", protocol != "stomp" && protocol != "amqp" && r.chance(50))
	m.Indirect = r.chance(50)
	r.logf("%s sends %+v by %s", u.name, m, protocol)
	login := r.login(u, nil)
	var err error
	switch {
	case protocol == testclient.HTTP:
		err = testclient.Post(login, "topics", m)
	case protocol == testclient.MQTT && !t.remote && r.chance(50):
		var c *testclient.MQTTClient
		c, err = testclient.ConnectMQTT(login, &m)
		c.Drop()
	case protocol == testclient.Native && !t.remote && t.queue != "" && r.chance(50):
		_, err = r.native(u).Ask(fields{"do": "requeue", "at": "queue:///dead", "target": m.To}, "")
	default:
		c := testclient.Connect(protocol, login)
		err = c.Send(m)
		c.Close()
	}
	want := forbidden
	if t.remote { // the peer's refusal comes in other words
		want = refused
	}
	r.expect(want, err)
	r.tally["forgeries"]++
}
