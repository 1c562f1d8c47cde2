package auth

import (
	"fmt"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/destinations"
)

// A crowd is sockets from one address.
type crowd struct {
	auth    *Authenticator
	host    string
	sockets []*PendingSocket
	closed  atomic.Int64
}

func (c *crowd) connect(count int) (remotes []string) {
	for range count {
		remote := fmt.Sprintf("%s:%d", c.host, len(c.sockets)+1)
		s, _ := c.auth.AwaitLogin("test", remote, func() { c.closed.Add(1) })
		c.sockets, remotes = append(c.sockets, s), append(remotes, remote)
	}
	return remotes
}

func (c *crowd) expectClosed(t *testing.T, after time.Duration, want int64) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	if got := c.closed.Load(); got != want {
		t.Errorf("%s: %d sockets were closed, want %d", c.host, got, want)
	}
}

func TestPendingSockets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := New(rulesFor(destinations.JWT{Secret: secret}, destinations.Limits{PendingLogins: 10, FailedLogins: 1000}),
			Options{TrustedProxies: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}})
		var all []*crowd
		from := func(host string) *crowd {
			all = append(all, &crowd{auth: a, host: host})
			return all[len(all)-1]
		}

		silent := from("192.0.2.1")
		silent.connect(200)
		silent.expectClosed(t, 0, 40)
		silent.expectClosed(t, pendingGrace-1, 40)
		silent.expectClosed(t, 1, 190)
		silent.expectClosed(t, time.Hour, 190)

		honest := from("192.0.2.2")
		for range 3 {
			remotes := honest.connect(160)
			time.Sleep(pendingGrace - 1)
			for _, remote := range remotes {
				must(a.Login(Credentials{Remote: remote, Password: signedBy([]byte(secret)).Password})).Close()
			}
		}
		honest.expectClosed(t, time.Hour, 0)

		wrong := from("192.0.2.3")
		for _, remote := range wrong.connect(30) {
			if _, err := a.Login(Credentials{Remote: remote, Password: signedBy(newP256()).Password}); err == nil {
				t.Fatal("a wrong token was admitted")
			}
		}
		wrong.expectClosed(t, pendingGrace, 20)

		busy := from("192.0.2.4")
		busy.connect(30)
		for _, s := range busy.sockets[5:] {
			s.SetBusy(true)
		}
		busy.expectClosed(t, time.Hour, 5)

		for _, exempt := range []*crowd{from("10.1.1.1"), from("[::ffff:10.1.1.1]"), from("pipe")} {
			exempt.connect(200)
			exempt.expectClosed(t, time.Hour, 0)
		}

		first, second := from("[2001:db8::1]"), from("[2001:db8::2]") // one /64
		first.connect(10)
		second.connect(4)
		first.expectClosed(t, pendingGrace, 4)

		for _, c := range all {
			for _, s := range c.sockets {
				s.Done()
			}
		}
		if len(a.pending.sources)+len(a.pending.remotes) > 0 {
			t.Errorf("left behind: %v, %v", a.pending.sources, a.pending.remotes)
		}
	})
}

func TestOneAddressLeavesSocketsToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := New(rulesFor(destinations.JWT{Secret: secret}, destinations.Limits{Connections: 100}), Options{})
		flood := &crowd{auth: a, host: "192.0.2.1"}
		flood.connect(100 + SpareSockets)
		flood.expectClosed(t, 0, (100+SpareSockets)/2)
		flood.expectClosed(t, pendingGrace, 100+SpareSockets-defaultPendingLogins)
	})
}

func TestAcceptedSocketsTakeAtMostHalfOfAll(t *testing.T) {
	limits := destinations.Limits{PendingLogins: 10, Connections: 100}
	a := New(rulesFor(destinations.JWT{Secret: secret}, limits), Options{})
	caller := &crowd{auth: a, host: "192.0.2.1"}
	accept := func() (released bool) {
		remote := caller.connect(1)[0]
		a.Pending(remote).Accept()
		return a.Pending(remote) == nil
	}
	half := (limits.Connections + SpareSockets) / 2
	for i := range half + 1 {
		released := accept()
		if released != (i < half) {
			t.Fatalf("socket %d was released: %v", i, released)
		}
	}
	caller.sockets[0].Done()
	released := accept()
	if !released || caller.closed.Load() > 0 {
		t.Errorf("a closed socket made room: %v; %d were reset", released, caller.closed.Load())
	}
}
