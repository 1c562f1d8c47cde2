package accesstest

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/runtime/message"
)

// idleQueue returns a local queue that has messages, or nil.
func (r *run) idleQueue() *pool {
	for _, key := range slices.Sorted(maps.Keys(r.queues)) {
		if p := r.queues[key]; p != nil && len(p.pending) > 0 && r.chance(60) {
			return p
		}
	}
	return nil
}

// rejectAll turns the messages of a queue into dead letters.
func (r *run) rejectAll() {
	p, dead := r.idleQueue(), r.open(deadLetters)
	if p == nil || p == dead || p.from.name[0] == "$S" { // the setting for # leaves $ names out
		return
	}
	c, login := r.newConsumer(r.root, "stomp")
	r.logf("consumer %d rejects all of %v", c.number, p.from)
	for _, l := range p.pending {
		l.origin = p
		dead.pending = append(dead.pending, l)
	}
	receive := login.Receive
	login.Manual, login.Receive = true, func(d *testclient.Delivery) {
		d.Settle(testclient.Reject, "")
		receive(d)
	}
	c.Client = testclient.ConnectSTOMP(login)
	r.attach(c, p)
	must(0, c.Subscribe(source{From: r.spell("stomp", p.from, false)}))
	r.settle()
	r.disconnect(c)
}

func (r *run) administer(u *user) {
	t := target{kind: queue, name: r.name()}
	if p := r.idleQueue(); p != nil {
		t = p.from
	}
	for _, c := range r.consumers {
		if c.pool != nil && c.pool.from.isQueue() {
			c.Flush()
		}
	}
	c := r.native(u)
	do, p := pick(r.generator, "list", "replyTo", "browse", "peek", "purge", "requeue", "requeue"), r.queues[t.key()]
	request := fields{"do": do, "at": r.spellFor(u, "native", t)}
	r.logf("%s asks %v", u.name, request)
	want, use := accepted, manage
	if do == "peek" {
		use = browse
	}
	if !u.rights.permit(use, t.kind, t.name) {
		want = forbidden
	} else if p == nil {
		want = refused
	}
	switch do {
	case "list":
		r.checkList(u, must(c.Ask(fields{"do": do}, "")))
	case "replyTo":
		r.checkReplyTo(u, c, r.name())
	case "browse":
		if shown, err := c.Ask(request, ""); r.expect(r.judge(u.rights, browse, t), err) {
			r.compare(r.open(t), shown)
		}
	case "peek":
		if shown, err := c.Ask(request, ""); r.expect(want, err) {
			r.compare(p, shown)
		}
	case "purge":
		if _, err := c.Ask(request, ""); r.expect(want, err) {
			p.pending = nil
		}
	case "requeue":
		if p != nil && p.from.key() == deadLetters.key() {
			r.requeue(u, c, request, want)
		} else if p != nil {
			r.move(u, c, request, p, want)
		}
	}
}

// requeue returns each dead letter to where it failed, if the user may send there.
func (r *run) requeue(u *user, c *nativeClient, request fields, want verdict) {
	if dead := r.open(deadLetters); want == accepted {
		dead.pending = slices.DeleteFunc(dead.pending, func(l letter) bool {
			permitted := l.origin != nil && u.rights.permit(send, l.to.kind, l.to.name)
			if permitted {
				l.origin.pending = append(l.origin.pending, letter{id: l.id, to: l.to})
			} else {
				want = refused
			}
			return permitted
		})
	}
	_, err := c.Ask(request, "")
	r.expect(want, err)
}

// move requeues to another queue, where the user could read the messages.
func (r *run) move(u *user, c *nativeClient, request fields, from *pool, want verdict) {
	to := target{kind: queue, name: r.name()}
	if to.key() == from.from.key() {
		return
	}
	request["target"] = r.spell("native", to, true)
	r.logf("with the target %s", request["target"])
	if !u.rights.permit(browse, from.from.kind, from.from.name) {
		want = forbidden
	} else if want == accepted {
		want = r.judge(u.rights, send, to)
	}
	if _, err := c.Ask(request, ""); r.expect(want, err) {
		r.open(to)
		for _, l := range from.pending {
			r.deliver(letter{id: l.id, to: to}, false)
		}
		from.pending = nil
	}
}

// checkList compares the listed destinations with those of this seed that the user may browse.
func (r *run) checkList(u *user, shown answer) {
	for _, kind := range []string{queue, topic} {
		for _, n := range r.used {
			listed := slices.ContainsFunc(shown.List, func(s message.DestinationState) bool {
				return s.Subscription == "" && must(url.PathUnescape(s.At)) == kind+":///"+r.dotted(n)
			})
			if want := r.exists(target{kind: kind, name: n}) && u.rights.permit(browse, kind, n); listed != want {
				panic(fmt.Sprintf("the %s %v: listed is %t, and should be %t", kind, n, listed, want))
			}
		}
	}
}

// checkReplyTo checks that a bare reply address becomes one to which the user may send, and that a refusal does not
// reveal a topic to a user without a right to it.
func (r *run) checkReplyTo(u *user, c *nativeClient, n name) {
	own := must(c.Ask(fields{"do": "temporary", "at": "anycast"}, "")).At
	_, err := c.Ask(fields{"do": "send", "at": own, "replyTo": r.dotted(n)}, "")
	if !u.rights.know(topic, n) {
		r.expect(r.judge(u.rights, send, target{kind: queue, name: n}), err)
	}
	if err != nil {
		return
	}
	got := must(c.Ask(fields{"do": "browse", "at": own}, "")).Messages[0].ReplyTo
	if kind, _, _ := strings.Cut(got, ":"); !u.rights.permit(send, kind, n) {
		panic(fmt.Sprintf("the reply address %v became %s", n, got))
	}
}
