package accesstest

import (
	"crypto/rand"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// A durable subscriber logs in with ever other rights. It is told when it regains a topic that it had lost. It is not
// told if its rights have only grown, whatever was published beyond them.
func TestASubscriberIsToldWhenAPermissionReturns(t *testing.T) {
	tier.Integration(t)
	const usualSeeds = 16
	s, tally := newRestartingSite(t), map[string]int{}
	s.start()
	for seed := tier.FirstSeed(); seed < tier.FirstSeed()+tier.Seeds(usualSeeds); seed++ {
		r := newOperatorRun(t, s, seed, tally)
		u, key, grows := r.users[1], must(identity.New()), seed%3 == 0
		u.rights = nil
		had, has := make([]bool, len(universe)), make([]bool, len(universe))
		for step := range 5 {
			if !grows {
				u.rights = nil
			}
			u.rights = slices.Concat(u.rights, r.rights(), rights{{name{"S", "other"}, "", uses}})
			regained := false
			for i, n := range universe {
				now := n[0] == "S" && u.rights.permit(consume, topic, n)
				regained = regained || now && had[i] && !has[i]
				has[i] = now
				had[i] = had[i] || now
			}
			told := r.visit(t, u, key)
			r.logf("with %v: told %t", u.rights, told)
			if regained && !told || grows && told {
				t.Fatalf("seed %d: regained is %t, and told is %t", seed, regained, told)
			}
			if regained {
				tally["regained"]++
			}
			must(0, r.native(r.root).Send(sending("/topic/"+r.dotted(r.name()), "m", false)))
			if step == 2 && seed%8 == 0 {
				r.restart()
			}
		}
		r.logOut(r.root)
	}
	t.Log(tally)
	if tally["regained"] == 0 && !tier.Narrowed(usualSeeds) {
		t.Error("no permission returned")
	}
}

// visit runs a program that subscribes to all of the seed's topics, and reports whether it was warned.
func (r *run) visit(t *testing.T, u *user, key *identity.Key) (told bool) {
	options := host.Options{Key: key, Token: r.login(u, nil).Token, NoDirect: true}
	me := must(host.Connect(t.Context(), r.site.nodes[0].URL(), options))
	events := me.Events(t.Context())
	last := rand.Text()
	var caughtUp atomic.Bool
	handle := func(m *host.Delivered) error {
		caughtUp.CompareAndSwap(false, m.Text() == last)
		return nil
	}
	must(me.Topic(r.prefix+".#").Subscribe(t.Context(), handle, host.ConsumeOptions{Durable: "mine"}))
	must(0, me.Topic(r.prefix+".other").Publish(t.Context(), last))
	testbed.Eventually(t, "the messages that precede a warning", caughtUp.Load)
	me.Close()
	for event := range events {
		_, missed := event.(host.Missed)
		told = told || missed
	}
	return told
}
