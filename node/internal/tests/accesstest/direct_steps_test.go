package accesstest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

func (r *directRun) step() {
	p := pick(r.generator, r.senders...)
	anyIntact := slices.ContainsFunc(r.senders, func(p *party) bool { return p.intact })
	switch n := r.IntN(100); {
	case !anyIntact && r.receiver.node != away && len(r.senders) < 4 && r.chance(70):
		r.addSender()
	case p.intact && p.node != away && r.receiver.node != away && r.chance(20):
		r.renewInPlace(p)
	case n < 12:
		r.leave(p)
	case n < 24:
		r.leave(r.receiver)
	case n < 34:
		r.connect(p)
	case n < 50:
		r.connect(r.receiver)
	case n < 60:
		r.restart()
	case n < 69:
		r.ban(p)
	case n < 78:
		restarting := r.chance(50)
		r.setRules(!r.byOrg, restarting)
		r.logf("the rules keep orgs apart: %t", r.byOrg)
		r.applySettings(restarting)
	case n < 84:
		r.logOut(p)
	case n < 90:
		r.renew(p)
	case n < 93:
		r.renew(r.receiver)
	case n < 96:
		r.changeNetwork()
	case n < 98:
		r.letExpire(p)
	default:
		r.logf("time passes") // every deadline for a confirmation ends meanwhile
		time.Sleep(revocationTime)
	}
}

// changeNetwork makes the parties look for new paths while none of them can signal.
func (r *directRun) changeNetwork() {
	for _, p := range r.parties() {
		r.leave(p)
	}
	r.logf("the network seems to change")
	for _, p := range r.parties() {
		r.await(p.user+" to notice that it is away", timeouts.Long, func() bool { return !p.connected.Load() })
		p.NetworkChanged()
	}
}

func (r *directRun) leave(p *party) {
	r.logf("%s is away", p.user)
	p.leave()
	p.node = away
}

// connect brings a party back, or moves it to a node that may be another.
func (r *directRun) connect(p *party) {
	if !r.admitted(p) {
		return
	}
	connections := p.live.Load()
	p.leave()
	p.node = r.IntN(len(r.site.nodes))
	r.logf("%s connects to node %d", p.user, p.node)
	p.pointAt(r.address(p.node))
	r.await(p.user+" to connect", timeouts.Long, func() bool { return p.live.Load() > connections })
	r.tally["moves"]++
}

// renew reconnects a party with another token.
func (r *directRun) renew(p *party) {
	if p.node == away || !r.admitted(p) {
		return
	}
	p.setToken(p.issue(pick(r.generator, "acme", "globex"), time.Hour))
	r.logf("%s gets a token of %s", p.user, p.org)
	r.connect(p)
}

// renewInPlace replaces a sender's token on its connection, at its own wish or at a backend's.
func (r *directRun) renewInPlace(p *party) {
	connections, self := p.live.Load(), p.room.Self().ID
	old := p.issue(p.org, time.Hour)
	issued := make(chan struct{})
	p.issueOnDemand(func() string {
		defer close(issued)
		return p.issue(p.org, time.Hour)
	})
	if r.chance(50) {
		r.logf("%s renews its token", p.user)
		must(0, p.RenewToken(context.Background()))
	} else {
		r.logf("a backend renews the token of %s", p.user)
		if answer := r.manage(p, "renew"); !strings.Contains(answer, `"closed":0`) {
			panic("the renewal answered " + answer)
		}
		options := host.Options{Token: old, NoDirect: true}
		stale := must(host.Connect(context.Background(), "ws://"+r.address(r.IntN(len(r.site.nodes)))+"/ws", options))
		defer stale.Close()
		if err := stale.Ready(context.Background()); !strings.Contains(fmt.Sprint(err), "later iat") {
			panic(fmt.Sprintf("a login with a token from before the renewal: %v", err))
		}
	}
	<-issued
	if p.live.Load() != connections || p.room.Self().ID != self || p.room.Err() != nil {
		panic(fmt.Sprintf("the renewal has disturbed %s: %v", p.user, p.room.Err()))
	}
	r.tally["renewals"]++
}

// letExpire gives the sender a last token, and may restart the node before that expires.
func (r *directRun) letExpire(p *party) {
	if p.node == away || r.receiver.node == away || !p.intact {
		return
	}
	r.logf("%s gets a last token, which expires", p.user)
	p.intact = false
	connections := p.live.Load()
	p.setToken(p.issue(p.org, time.Second))
	p.leave()
	p.pointAt(r.address(p.node))
	r.await(p.user+" to connect", timeouts.Long, func() bool { return p.live.Load() > connections || !r.admitted(p) })
	// The new permit reaches the receiver before this message. On a busy computer the token may expire first.
	draft := host.Draft{To: r.receiver.Address(), Value: "last", Lane: "relay", RelayOnly: true, Deadline: time.Second}
	_, err := p.Post(draft).Result()
	p.oldExpiryPermit = err != nil
	r.leave(p)
	if r.chance(50) {
		r.restart()
	}
	time.Sleep(time.Until(p.expires))
}

func (r *directRun) ban(p *party) {
	r.logf("%s is banned", p.user)
	p.pointAt("")
	p.node = away
	settings := &r.site.settings.Auth
	settings.RevokedUsers = append(slices.Clone(settings.RevokedUsers), p.user)
	r.applySettings(r.chance(50))
}

func (r *directRun) logOut(p *party) {
	r.logf("%s is logged out", p.user)
	p.pointAt("")
	p.node = away
	p.loggedOut = true
	r.manage(p, "logout")
	if r.chance(50) {
		p.intact = false
		r.restart()
	}
}

func (r *directRun) applySettings(restarting bool) {
	if restarting {
		r.restart()
		return
	}
	r.logf("the nodes reload")
	r.reload()
}

// restart restarts the nodes one by one. Most of those who were connected return; the others are slow.
func (r *directRun) restart() {
	var returning []*party
	for _, p := range r.parties() {
		if p.node != away && r.chance(65) {
			returning = append(returning, p)
		}
		p.pointAt("")
		p.node = away
	}
	r.logf("the nodes restart")
	for i, node := range r.site.nodes {
		node.Close()
		r.site.startNode(i)
	}
	for _, p := range r.senders {
		p.loggedOut = p.loggedOut && r.site.configs[0].DataDir != "" // a node without one stores no logouts
	}
	r.tally["restarts"]++
	r.Shuffle(len(returning), func(i, j int) { returning[i], returning[j] = returning[j], returning[i] })
	for _, p := range returning {
		r.connect(p)
	}
}
