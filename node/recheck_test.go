package node

import (
	"strings"
	"testing"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/runtime/address"
)

// enterWithNotices opens a new runtime that asks for notices of lost state.
func (w *world) enterWithNotices(notifies bool) *user {
	w.t.Helper()
	u := w.dial(true)
	u.send(strings.Replace(u.openMessage("open", ""), `"body":{`, `"body":{"recheck":true,`, 1))
	u.expectBody("notifies", notifies)
	return u
}

func TestClientsHearOfEachStartAndEndOfAService(t *testing.T) {
	key, err := identity.New()
	check(t, err)
	own, err := key.RuntimeURL(domain)
	check(t, err)
	a, b, c := newCluster(t, func(c *Config) { c.Auth = auth.New(nil, auth.Options{Internal: own}) })
	near, far, released := a.enterWithNotices(true), b.enterWithNotices(true), b.enter()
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
	for _, u := range []*user{near, far, released} {
		u.quiet()
	}
}

func TestRecheckReachesOneClientAtAnyNode(t *testing.T) {
	a, b, _ := newCluster(t, nil)
	u, other := a.enterWithNotices(true).announced(), a.enterWithNotices(true)
	runtime, err := address.Parse(u.url)
	check(t, err)
	for _, w := range []*world{a, b} {
		w.node.Recheck(runtime)
		u.expectBody("notifies", true)
	}
	other.quiet()
}

func TestClientsPollWhileAServiceIsAtAReleasedNode(t *testing.T) {
	a, b, _ := newCluster(t, nil)
	u := a.enterWithNotices(true)
	const service = "runtime://" + domain + "/service"
	b.node.directory.runtimes.Set(service, `{"stamp":1,"connected":true,"internal":true}`)
	u.expectBody("notifies", false)
	a.enterWithNotices(false)
	b.node.directory.runtimes.Set(service, "")
	u.expectBody("notifies", true)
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
