package session

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/internal/random"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// A clientWorld is a backend and its clients behind a relay that takes no time. The backend answers every message.
type clientWorld struct {
	recorder recorder // of the backend
	t        *testing.T
	now      uint64
	backend  *Table
	tables   map[address.Address]*Table // the connected ones
	clients  []*Table                   // by incoming handle at the backend, less 1
	messages uint64
	outcomes map[uint64]Settled
	arrived  map[*Table]int
	resets   map[*Table]int
	outdated *Table // its hellos lack a feature, as those of an unsupported release do
}

func newClientWorld(t *testing.T, numbers Numbers) *clientWorld {
	c := &clientWorld{
		t: t, now: 1, tables: map[address.Address]*Table{}, outcomes: map[uint64]Settled{},
		arrived: map[*Table]int{}, resets: map[*Table]int{},
	}
	c.backend = c.connect(0, numbers)
	return c
}

func (c *clientWorld) connect(number int, numbers Numbers) *Table {
	table := New(numberedRuntime(c.t, number), 1_800_000_000_000, random.New(uint64(number)+1), numbers)
	table.Advance(c.now)
	table.RelayOpened(serverStub)
	c.tables[table.self] = table
	return table
}

func (c *clientWorld) addClient() *Table {
	client := c.connect(len(c.clients)+1, DefaultNumbers())
	c.clients = append(c.clients, client)
	client.HandleNamed(serverStub, 1, c.backend.self)
	c.backend.HandleNamed(serverStub, uint64(len(c.clients)), client.self)
	return client
}

func (c *clientWorld) disconnect(client *Table) {
	delete(c.tables, client.self)
	c.backend.Advance(c.now)
	c.backend.Notice(serverStub, c.backend.relays.findOrAdd(serverStub).out[client.self], frame.NoticeNoRuntime)
	c.run(c.backend)
}

func (c *clientWorld) post(from *Table, to address.Address, lane string) (msg uint64) {
	c.messages++
	key := Key{Relay | Direct, lane}
	if from.relayOnly {
		key.Set = Relay
	}
	m := Message{Msg: c.messages, From: from.self, To: to, Size: 10, Deadline: c.now + 30_000}
	m.Request = from != c.backend
	m.Response = from == c.backend
	if reason := from.Post(to, key, serverStub, m); reason != "" {
		c.t.Fatalf("%v cannot post to %v: %s", from.self, to, reason)
	}
	return c.messages
}

// ask sends a request, and returns its outcome.
func (c *clientWorld) ask(client *Table, lane string) Settled {
	client.Advance(c.now)
	msg := c.post(client, c.backend.self, lane)
	c.run(client)
	c.pass(500)
	return c.outcomes[msg]
}

// run flushes a table, and then those that get its frames.
func (c *clientWorld) run(table *Table) {
	var later []func()
	for table.Flush(); table.Acted(); table.Flush() {
		for _, a := range table.Actions() {
			switch a := a.(type) {
			case *Transmit:
				later = append(later, c.forward(table, a))
			case *Arrived:
				c.arrived[table]++
				table.Taken(a.Receipt)
				if table == c.backend {
					c.post(table, a.Peer, table.sessions.byID.Get(a.Receipt.Session).key.Lane)
				}
			case *Settled:
				c.outcomes[a.Msg] = *a
			case *StreamReset, *Gap:
				c.resets[table]++
			}
		}
	}
	if table == c.backend {
		if err := c.recorder.check(table); err != nil {
			c.t.Fatal(err)
		}
	}
	for _, deliver := range later {
		deliver()
	}
}

func (c *clientWorld) forward(from *Table, a *Transmit) (deliver func()) {
	to := c.tables[from.relays.findOrAdd(serverStub).named[a.Handle]]
	head := slices.Clone(a.Head)
	if from == c.outdated {
		head = withoutNewestFeature(c.t, a)
	}
	size := 0
	for _, part := range a.Parts {
		size += part.Length
	}
	handle := uint64(max(slices.Index(c.clients, from)+1, 1))
	return func() {
		if to != nil {
			to.Advance(c.now)
			to.FrameReceived(serverStub, handle, 1, head, size)
			c.run(to)
		}
	}
}

// pass runs the timers of the next ms.
func (c *clientWorld) pass(ms uint64) {
	end := c.now + ms
	for {
		var first *Table
		at := end
		for _, table := range append([]*Table{c.backend}, c.clients...) {
			if wake := table.Wake(); wake != 0 && wake < at && c.tables[table.self] != nil {
				first, at = table, wake
			}
		}
		c.now = max(c.now, at)
		if first == nil {
			return
		}
		first.Advance(c.now)
		c.run(first)
	}
}

// reloadBackend replaces the backend's table with one that is read from its snapshot.
func (c *clientWorld) reloadBackend() {
	old := c.backend
	version := uint64(latestFormat)
	writer := snapshot.Writer()
	writer.Version(&version)
	old.Snapshot(writer)
	reader := snapshot.Reader(writer.Bytes())
	reader.Version(&version)
	c.backend = New(old.self, old.wall, old.random, old.numbers)
	c.backend.SetRelayOnly(old.relayOnly)
	c.backend.Snapshot(reader)
	admissionOf := func(t *Table) [3]any {
		return [3]any{t.sessions.overLimit, t.sweeper.added, t.admission.nextSearch}
	}
	if reader.Err() != nil || admissionOf(c.backend) != admissionOf(old) {
		c.t.Fatalf("restored %v from %v: %v", admissionOf(c.backend), admissionOf(old), reader.Err())
	}
	c.tables[old.self] = c.backend
}

const latestFormat = 18

// More clients come than the backend has room for, some leave, and one takes ever new lanes.
func TestAFullBackendKeepsItsClients(t *testing.T) {
	const limit = 120
	refusals := 0
	for seed := range tier.EachSeed(10) {
		draw := rand.New(rand.NewPCG(seed, 3))
		numbers := DefaultNumbers()
		numbers.Sessions = limit
		numbers.PeerSessions = manyLanes + 6
		numbers.Dormant = 10 + draw.IntN(limit)
		c := newClientWorld(t, numbers)
		c.backend.SetRelayOnly(draw.IntN(2) == 0)
		greedy := c.addClient()
		var connected []*Table
		served := map[*Table]bool{}
		for step := range 700 {
			switch choice := draw.IntN(20); {
			case choice < 7 || len(connected) == 0:
				client := c.addClient()
				client.SetRelayOnly(draw.IntN(2) == 0)
				connected = append(connected, client)
			case choice < 8:
				i := draw.IntN(len(connected))
				c.disconnect(connected[i])
				delete(served, connected[i])
				connected = slices.Delete(connected, i, i+1)
				continue
			case choice < 11:
				c.ask(greedy, fmt.Sprint(step))
				continue
			case choice < 12:
				c.pass(1 << draw.IntN(27))
			case choice < 13:
				c.reloadBackend()
			}
			client := connected[len(connected)-1-draw.IntN(1+draw.IntN(len(connected)))]
			answers := c.arrived[client]
			switch got := c.ask(client, ""); {
			case got.Outcome == Delivered && c.arrived[client] == answers+1:
				if served[client] && c.resets[client] > 0 {
					t.Fatalf("seed %d: a connected client was told of a restart", seed)
				}
				served[client] = true
				c.resets[client] = 0
			case got.Outcome != PeerFull || got.Maybe || served[client] || c.arrived[client] != answers:
				t.Fatalf("seed %d: %+v for a client that was served before: %t", seed, got, served[client])
			case 2*len(served) < limit-manyLanes-2: // a client takes two sessions if only one end has data channels
				t.Fatalf("seed %d: a newcomer was refused beside only %d clients", seed, len(served))
			default:
				refusals++
			}
			size := c.backend.sessions.byID.Len()
			if size > limit+limit/overLimitShare+1 || len(c.backend.peers.byURL) > size {
				t.Fatalf("seed %d: %d sessions and %d peers", seed, size, len(c.backend.peers.byURL))
			}
		}
	}
	if refusals == 0 {
		t.Error("the backend was never full")
	}
}

func TestDepartedPeersAreLimitedBelowAFullTable(t *testing.T) {
	numbers := DefaultNumbers()
	numbers.Dormant = 32
	c := newClientWorld(t, numbers)
	var quiet []*Table
	for number := range 400 {
		client := c.addClient()
		c.ask(client, "")
		if number < 2*numbers.Dormant {
			quiet = append(quiet, client)
			continue
		}
		c.disconnect(client)
		c.pass(3600_000 / 4)
	}
	size := c.backend.sessions.byID.Len()
	if departed := size - len(quiet); departed > numbers.Dormant+size/evictedShare {
		t.Errorf("%d sessions of departed peers", departed)
	}
	for _, client := range quiet {
		if got := c.ask(client, ""); got.Outcome != Delivered || c.resets[client] > 0 {
			t.Fatalf("a client that was quiet for days got %+v and %d resets", got, c.resets[client])
		}
	}
}

func TestAHelloSaysWhetherItsRunHasDataChannels(t *testing.T) {
	for _, backendLacks := range []bool{true, false} {
		c := newClientWorld(t, DefaultNumbers())
		client := c.addClient()
		c.backend.SetRelayOnly(backendLacks)
		client.SetRelayOnly(!backendLacks)
		c.ask(client, "")
		if client.RelayOnly(c.backend.self) != backendLacks || c.backend.RelayOnly(client.self) == backendLacks {
			t.Errorf("%t: an end is mistaken about the other's data channels", backendLacks)
		}
	}
}

func TestChecksOnANewSocketAreSpreadOut(t *testing.T) {
	const peers = 2 * frame.MaxHandle
	table := New(numberedRuntime(t, 0), 1_800_000_000_000, random.New(1), DefaultNumbers())
	table.RelayOpened(serverStub)
	table.Notice(serverStub, peers, frame.NoticeHandles)
	home := table.relays.findOrAdd(serverStub)
	for number := range peers {
		p := table.peer(numberedRuntime(t, 1+number), serverStub)
		table.admission.session(p, Key{Set: Relay})
		home.handle(&table.env, p.url)
	}
	table.RelayOpened(serverStub)
	table.runFor(2)
	if len(home.out) != promptChecks {
		t.Errorf("%d peers got a PING at once", len(home.out))
	}
	table.Notice(serverStub, peers, frame.NoticeHandles)
	table.runFor(peers * checkGap)
	if len(home.out) != peers {
		t.Errorf("%d of %d peers have a handle", len(home.out), peers)
	}
}
