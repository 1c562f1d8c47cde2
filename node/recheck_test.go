package node

import (
	"testing"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/runtime/address"
)

func (w *world) enterForNotices() *user {
	u := w.enter()
	u.readsNotices = true
	return u
}

func TestClientsHearOfEachStartAndEndOfAService(t *testing.T) {
	key, err := identity.New()
	check(t, err)
	own, err := key.RuntimeURL(domain)
	check(t, err)
	a, b, c := newCluster(t, func(c *Config) { c.Auth = auth.New(nil, auth.Options{Internal: own}) })
	near, far := a.enterForNotices(), b.enterForNotices()
	expectNotices := func() {
		t.Helper()
		near.expectBody("notifies", true)
		far.expectBody("notifies", true)
	}
	service := a.dial(true)
	service.open(key)
	expectNotices()
	service.drop()
	expectNotices()
	a.node.mesh.Sync()
	c.dial(true).open(key)
	expectNotices()
	c.node.Close()
	expectNotices()

	a.enter().announced().drop()
	a.node.mesh.Sync()
	for _, u := range []*user{near, far} {
		u.quiet()
	}
}

func TestRecheckReachesOneClientAtAnyNode(t *testing.T) {
	a, b, _ := newCluster(t, nil)
	u, other := a.enterForNotices().announced(), a.enterForNotices()
	runtime, err := address.Parse(u.url)
	check(t, err)
	for _, w := range []*world{a, b} {
		w.node.Recheck(runtime)
		u.expectBody("notifies", true)
	}
	other.quiet()
}

func TestWatchConnectionsSeesAllNodes(t *testing.T) {
	a, b, _ := newCluster(t, nil)
	type change struct {
		url       string
		connected bool
	}
	changes := make(chan change, 16)
	defer a.node.WatchConnections(func(runtime address.Address, connected bool) {
		changes <- change{runtime.String(), connected}
	})()
	for _, w := range []*world{a, b} {
		u := w.enter()
		u.drop()
		for _, want := range []change{{u.url, true}, {u.url, false}} {
			if got := <-changes; got != want {
				t.Fatalf("got %v, want %v", got, want)
			}
		}
	}
}
