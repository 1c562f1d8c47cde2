package accesstest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/runtime/message"
)

// listed returns the subscriptions that a user may list.
func (r *run) listed(u *user) []message.SubscriptionState {
	return must(r.native(u).Ask(fields{"do": "subscriptions"}, "")).Subscriptions
}

// change purges or deletes a subscription whose client has left, which the node may not have noticed yet.
func (r *run) change(u *user, do, id string) (a answer, err error) {
	for end := time.Now().Add(timeouts.Long); ; time.Sleep(time.Millisecond) {
		a, err = r.native(u).Ask(fields{"do": do, "at": id}, "")
		if err == nil || !strings.HasPrefix(err.Error(), "MALFORMED:") || time.Now().After(end) {
			return a, err
		}
	}
}

// mayUse is the verdict on a use of all topics of a subscription.
func (all rights) mayUse(use string, pattern name) verdict {
	switch {
	case slices.ContainsFunc(universe, func(n name) bool { return pattern.matches(n) && !all.permit(use, topic, n) }):
		return forbidden
	case pattern.isPattern(): // the node need not see that several rights add up to it
		return either
	}
	return accepted
}

// manageSubscription has a user look for an offline subscription, and purge or delete it.
func (r *run) manageSubscription(u *user) {
	d := pick(r.generator, r.durables...)
	if d.pool == nil || d.pool.consumers > 0 {
		return
	}
	find := func(u *user) (s message.SubscriptionState) {
		all := r.listed(u)
		if i := slices.IndexFunc(all, func(s message.SubscriptionState) bool { return s.Name == d.id }); i >= 0 {
			s = all[i]
		}
		return s
	}
	s, seen, do := find(r.root), find(u), pick(r.generator, "purgeSubscription", "deleteSubscription")
	r.logf("%s sees %+v, and asks %s for %+v", u.name, seen, do, s)
	browses, manages := u.rights.mayUse(browse, d.from.name), u.rights.mayUse(manage, d.from.name)
	switch {
	case s.User != d.user.name || s.Protocol != d.protocol:
		panic("the subscription is not listed with its user and protocol")
	case seen.ID == "" && (browses == accepted || manages == accepted):
		panic("the subscription is hidden")
	case manages == forbidden && (seen.User+seen.Client != "" || seen.ID != "" && browses == forbidden):
		panic("the user sees too much")
	}
	if _, err := r.change(u, do, s.ID); !r.expect(manages, err) {
		return
	}
	r.tally[do]++
	if d.pool.pending = nil; do == "deleteSubscription" {
		*d.pool, d.pool = pool{from: d.from}, nil
	}
}

// The model checks what each subscription has afterwards, so it also finds a change to the wrong one.
func TestSubscriptionsNeedTheManagePermission(t *testing.T) {
	tier.Integration(t)
	s, tally := newSite(t, 1), map[string]int{}
	s.start()
	const usualSeeds, divisor = 24, 4
	for seed := tier.FirstSeed(); seed < tier.FirstSeed()+seedCount(usualSeeds, divisor); seed++ {
		r := newOperatorRun(t, s, seed, tally)
		for range stepsPerSeed {
			u, protocol := pick(r.generator, r.users[1:]...), pick(r.generator, testclient.Protocols...)
			switch r.IntN(3) {
			case 0:
				r.send(r.root, protocol)
			case 1:
				r.subscribeDurably(u, protocol)
			default:
				if len(r.durables) > 0 {
					r.manageSubscription(u)
				}
			}
			r.settle()
		}
		r.finish()
	}
	t.Log(tally)
	if tier.Narrowed(usualSeeds * divisor) {
		return
	}
	if tally["purgeSubscription"] == 0 || tally["deleteSubscription"] == 0 {
		t.Error("no seed changed a subscription")
	}
}

func newOperatorRun(t *testing.T, s *site, seed int, tally map[string]int) *run {
	r := newRun(s, seed, tally)
	r.root = &user{name: r.prefix + "-root", rights: allRights}
	for _, name := range []string{"ann", "bob", "eve"} {
		r.users = append(r.users, &user{name: r.prefix + "-" + name, rights: r.rights()})
	}
	r.open(deadLetters)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("seed %d:\n%s", seed, strings.Join(r.trace, "\n"))
		}
	})
	return r
}

// Two users have a subscription with the same name in each protocol, and both are in two shared ones.
func TestSubscriptionsOfOneNameStayDistinct(t *testing.T) {
	tier.Integration(t)
	dir := t.TempDir()
	s := newSite(t, 1)
	s.configs[0].DataDir = dir
	s.start()
	r := newOperatorRun(t, s, 1, map[string]int{})
	var clients []testclient.Client
	for _, u := range r.users[:2] {
		u.rights = allRights
		for _, kind := range append([]string{"mqtt group", "amqp group"}, testclient.Protocols...) {
			protocol, group, _ := strings.Cut(kind, " ")
			l := r.login(u, nil)
			l.ID, l.Key, l.Durable = "feed"+group, must(identity.New()), true
			c := testclient.Connect(protocol, l)
			from := r.spell(protocol, target{kind: topic, name: name{"events"}}, false)
			must(0, c.Subscribe(source{From: from, Group: group}))
			clients = append(clients, c)
		}
	}
	all := r.listed(r.root)
	// With the groups' sessions. An AMQP group is one user's.
	if want := 2*len(testclient.Protocols) + 2 + 2 + 1; len(all) != want {
		t.Fatalf("listed %d, want %d: %+v", len(all), want, all)
	}
	for _, x := range all {
		if _, err := r.native(r.root).Ask(fields{"do": "deleteSubscription", "at": x.ID}, ""); err == nil {
			t.Errorf("deleted while in use: %+v", x)
		}
	}
	for _, c := range clients {
		c.Close()
	}
	r.restart()

	all = slices.DeleteFunc(all, func(x message.SubscriptionState) bool { return len(x.Topics) == 0 })
	want := map[string]int{}
	compare := func() {
		got := map[string]int{}
		for _, x := range r.listed(r.root) {
			if len(x.Topics) > 0 {
				got[x.ID] = x.Waiting
			}
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("waiting: %v, want %v", got, want)
		}
	}
	for _, x := range all {
		want[x.ID] = 0
	}
	for i, x := range all {
		must(0, r.native(r.root).Send(sending("topic:///events", "body", false)))
		for id := range want {
			want[id]++
		}
		if purged := must(r.change(r.root, "purgeSubscription", x.ID)).Count; purged != want[x.ID] {
			t.Errorf("purged %d of %d", purged, want[x.ID])
		}
		want[x.ID] = 0
		if compare(); i == len(all)/2 {
			r.restart()
		}
	}
	for i, x := range all {
		must(r.change(r.root, "deleteSubscription", x.ID))
		if delete(want, x.ID); i == len(all)/2 {
			r.restart()
		}
		compare()
	}
	r.restart()
	left := r.listed(r.root) // the groups' sessions, which have no filters now
	for _, x := range left {
		must(r.change(r.root, "deleteSubscription", x.ID))
	}
	r.restart()
	_, err := r.change(r.root, "purgeSubscription", all[0].ID)
	if len(left) != 2 || len(r.listed(r.root)) > 0 || err == nil {
		t.Errorf("%d sessions were left, then %v; a deleted one gave %v", len(left), r.listed(r.root), err)
	}
	r.logOut(r.root)
}
