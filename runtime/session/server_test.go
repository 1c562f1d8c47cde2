package session

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/internal/random"
)

const (
	serverStub    = 1
	keptAfterExit = 40
)

func numberedRuntime(t *testing.T, n int) address.Address {
	url, err := address.Parse(fmt.Sprint("runtime://example.com/r", n))
	if err != nil {
		t.Fatal(err)
	}
	return url
}

func newServer(t *testing.T) *Table {
	numbers := DefaultNumbers()
	numbers.Dormant = keptAfterExit
	table := New(numberedRuntime(t, 0), 1_800_000_000_000, random.New(1), numbers)
	table.Serve(serverStub)
	table.Advance(1)
	table.RelayOpened(serverStub)
	return table
}

func (t *Table) runFor(ms uint64) {
	for end := t.now + ms; t.now < end; {
		t.Flush()
		t.Actions()
		t.Advance(max(earlier(t.Wake(), end), t.now+1))
	}
}

// Peers come and go with deliveries in flight. Those that stay keep their sessions and handles, and those that left
// take a bounded part of the table.
func TestServerForgetsOnlyPeersThatLeft(t *testing.T) {
	table := newServer(t)
	draw := rand.New(rand.NewPCG(1, 1))
	home := table.relays.findOrAdd(serverStub)
	handles := map[address.Address]uint64{}
	live := 0
	const peers = 400
	for n := range peers {
		url := numberedRuntime(t, n+1)
		lanes := 1 + draw.IntN(3)
		for lane := range lanes {
			m := Message{From: table.self, To: url, Size: 10, Deadline: 1 << 40, Sliding: 1 << 40}
			if reason := table.Post(url, Key{Relay, fmt.Sprint(lane)}, serverStub, m); reason != "" {
				t.Fatal(reason)
			}
		}
		table.runFor(10)
		if draw.IntN(8) == 0 {
			handles[url] = home.out[url]
			live += lanes
		} else {
			table.Notice(serverStub, home.out[url], frame.NoticeNoRuntime)
		}
		table.runFor(serverPatience / 10)
		all := table.sessions.byID.Len()
		if table.LiveSessions() != live || all > live+2*keptAfterExit { // some still await messages
			t.Fatalf("%d sessions, %d of them live; want %d live", all, table.LiveSessions(), live)
		}
	}
	for url, handle := range handles {
		if home.out[url] != handle || !table.peers.byURL[url].awaited() {
			t.Errorf("%s lost its handle or its messages", url)
		}
	}
	if len(home.named) > peers/2 {
		t.Errorf("%d handles for %d peers", len(home.named), len(table.peers.byURL))
	}
}

func TestServerLimitsTheSessionsOfOnePeer(t *testing.T) {
	table := newServer(t)
	table.admission.session(table.peer(numberedRuntime(t, 1), serverStub), Key{Set: Relay})
	for lane := range 3 * serverPeerSessions {
		table.admission.session(table.peer(numberedRuntime(t, 2), serverStub), Key{Relay, fmt.Sprint(lane)})
	}
	if got := table.LiveSessions(); got != 1+serverPeerSessions {
		t.Errorf("%d sessions", got)
	}
}

func TestServerPrunesDeadlinesBehindAStuckMessage(t *testing.T) {
	table := newServer(t)
	for id := range uint64(100_000) {
		table.deadlines.items.Add(1000+id, id, &message{id: id, settled: id > 0})
	}
	table.Flush()
	if got := table.deadlines.items.Len(); got != 1 {
		t.Errorf("%d deadlines", got)
	}
}
