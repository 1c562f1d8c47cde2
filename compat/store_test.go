package compat

import (
	"compress/gzip"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/control"
)

// upgrade is one way to replace a released program that has a store.
type upgrade struct {
	release, current testbed.Build
	node             string
	peers            *testbed.Driver
	crash            bool
}

func TestStore(t *testing.T) { eachRelease(t, first, testStore) }

func testStore(t *testing.T, release, current testbed.Build) {
	for _, peer := range []testbed.Build{release, current} {
		node, peers := peer.StartNode(t).URL(), peer.StartGo(t)
		for stop, crash := range map[string]bool{"clean stop": false, "crash": true} {
			u := upgrade{release, current, node, peers, crash}
			t.Run(fmt.Sprintf("waiting, %s, %s peer", stop, peer.Name), u.waiting)
			t.Run(fmt.Sprintf("established, %s, %s peer", stop, peer.Name), u.established)
		}
	}
}

// replace stops a program and starts the current version on its store.
func (u upgrade) replace(t *testing.T, old *testbed.Runtime, options control.Options) *testbed.Runtime {
	// Steps are stored in order, so once this local call has failed, all earlier calls are on disk.
	old.Call(control.Call{Kind: "send", To: old.URL + "/nobody"})
	if !u.crash {
		old.Do("close", "")
	}
	old.Driver.Kill()
	next := u.current.StartGo(t).Connect(t, options)
	if next.URL != old.URL {
		t.Fatalf("%s came back as %s", old.URL, next.URL)
	}
	return next
}

// expectRestored closes r, and checks that it reported exactly these messages to an address as restored and delivered.
func expectRestored(t *testing.T, r *testbed.Runtime, to string, first, end int) {
	t.Helper()
	r.Do("close", "")
	restored := slices.DeleteFunc(r.Events(control.Restored), func(e control.Event) bool { return e.To != to })
	if len(restored) != end-first {
		t.Errorf("%d restored messages, want %d", len(restored), end-first)
	}
	for n := first; n < end; n++ {
		if !slices.ContainsFunc(restored, func(e control.Event) bool { return delivered(t, e).Body == numbered(n) }) {
			t.Errorf("message %d was not restored", n)
		}
	}
}

// waiting upgrades a sender whose receiver has not been heard from yet. The second restart reads the migrated store.
func (u upgrade) waiting(t *testing.T) {
	t.Parallel()
	peerOptions := control.Options{URL: u.node, Store: t.TempDir()}
	peer := u.peers.Connect(t, peerOptions)
	peer.Do("close", "")
	options := control.Options{URL: u.node, Store: t.TempDir()}
	me := u.release.StartGo(t).Connect(t, options)
	postNumbers(me, peer.Address, 0, 10)
	me = u.replace(t, me, options)
	postNumbers(me, peer.Address, 10, 20)
	me = u.replace(t, me, options)

	peer = u.peers.Connect(t, peerOptions).Listen()
	awaitDelivered(t, me, postNumbers(me, peer.Address, 20, 21))
	expectNumbers(t, peer.AwaitN(control.Received, 21), 0)
	expectRestored(t, me, peer.Address, 0, 20)
	peer.Do("close", "")
	expectNoLoss(t, me, peer)
}

// established upgrades one end of a session that has, in both directions, acknowledged messages, unacknowledged ones,
// and messages taken out of order. A request is waiting for its response, too.
func (u upgrade) established(t *testing.T) {
	t.Parallel()
	options := control.Options{URL: u.node, Store: t.TempDir(), Name: testbed.Unique("stored")}
	me, peer := u.release.StartGo(t).Connect(t, options), u.peers.Connect(t, control.Options{URL: u.node})
	mine, theirs := me.Do("register", me.URL+"/side").To, peer.Do("register", peer.URL+"/side").To
	awaitDelivered(t, me, postNumbers(me, theirs, 0, 10))
	awaitDelivered(t, peer, postNumbers(peer, mine, 0, 10))

	postNumbers(me, peer.Address, 10, 30)
	pending := postNumbers(peer, me.Address, 10, 30)
	const request = `{"id":"request","gate":"g"}`
	me.Post(control.Call{Kind: "request", To: theirs, Body: request, Deadline: 120_000})
	peer.Await(control.Received, "request")
	pending = append(pending,
		peer.Post(control.Call{Kind: "send", To: mine, Body: `{"id":"taken"}`, Deadline: 120_000}),
		peer.Post(control.Call{Kind: "send", To: mine, Body: `{"id":"in hand","gate":"g"}`, Deadline: 120_000}))
	me.Await(control.Received, "in hand")

	me = u.replace(t, me, options)
	me.Do("register", mine)
	me.Await(control.Received, "in hand")
	for _, r := range []*testbed.Runtime{me, peer} {
		r.Listen().Do("unblock", "g")
	}
	peer.Await(control.Handled, "request")
	awaitDelivered(t, me, postNumbers(me, peer.Address, 30, 40))
	awaitDelivered(t, peer, append(pending, postNumbers(peer, me.Address, 30, 40)...))
	expectNumbers(t, me.AwaitN(control.Received, 31)[1:], 10)
	expectNumbers(t, peer.AwaitN(control.Received, 41)[11:], 10)
	expectRestored(t, me, peer.Address, 10, 30)
	answered := func(e control.Event) bool { return e.Body == request && e.Status == 200 }
	if !slices.ContainsFunc(me.Events(control.Restored), answered) {
		t.Error("the restored request got no response")
	}
	expectNoLoss(t, me, peer)
}

// TestReleasedCoreIsArchived makes sure that this build can replay any crash journal of the release.
func TestReleasedCoreIsArchived(t *testing.T) { eachRelease(t, first, testReleasedCoreIsArchived) }

func testReleasedCoreIsArchived(t *testing.T, release, current testbed.Build) {
	const cores = "host/internal/replay/cores/"
	name := release.Name + ".wasm.gz"
	archive, err := gzip.NewReader(strings.NewReader(read(t, current.Path(cores+name))))
	check(t, err)
	archived, err := io.ReadAll(archive)
	check(t, err)
	for row := range strings.Lines(read(t, current.Path(cores+"README.md"))) {
		if strings.Contains(row, name) && strings.Contains(row, runtime.Version()+" ") {
			if string(archived) != read(t, release.Path("bin/hyroute.wasm")) {
				t.Errorf("%s differs from the module that the release builds", name)
			}
			return
		}
	}
	t.Skipf("%s was not built with %s, so its bytes cannot be compared", name, runtime.Version())
}

// TestPageState and the three tests below it are slow, and TestStore opens the core's state of every release. So their
// short runs take only the latest release, and those that began one of their formats.
func TestPageState(t *testing.T) { eachRelease(t, first, shortRunWith(testPageState, first)) }

func testPageState(t *testing.T, release, current testbed.Build) {
	run(t, current.Root, "node", "compat/keep.mjs", release.Path("web/dist"), current.Path("web/dist"), current.StartNode(t).URL())
}

func TestFileStore(t *testing.T)   { eachRelease(t, second, shortRunWith(resume, second)) }
func TestWebKitState(t *testing.T) { eachRelease(t, second, shortRunWith(resume, second)) }
func TestDurableObject(t *testing.T) {
	eachRelease(t, second, shortRunWith(resume, second, third, eighth))
}

// resume runs the part of resume.mjs that is named like the test.
func resume(t *testing.T, release, current testbed.Build) {
	kind, _, _ := strings.Cut(strings.TrimPrefix(t.Name(), "Test"), "/")
	run(t, current.Root, "node", "compat/resume.mjs", kind, release.Path("web/dist"), current.StartNode(t).URL())
}

// TestDowngrade gives the last release that wrote its state whole a file store and an object of this build.
func TestDowngrade(t *testing.T) {
	start(t)
	release := releases[slices.IndexFunc(releases, func(b testbed.Build) bool { return b.Name == eighth })]
	current := testbed.Current()
	for _, kind := range []string{"FileStore", "DurableObject"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			node := current.StartNode(t).URL()
			t.Log(run(t, current.Root, "node", "compat/resume.mjs", kind, release.Path("web/dist"), node, "downgrade"))
		})
	}
}
