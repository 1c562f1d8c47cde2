package session

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/internal/random"
)

// walkWithLanes returns all that two tables do in a random history with many lanes.
func walkWithLanes(t *testing.T, seed uint64, unindexed int) (trace []string) {
	draw := rand.New(rand.NewPCG(seed, 0))
	p := newPair(t)
	p.observe = func(a Action) { trace = append(trace, fmt.Sprintf("%d %T%v", p.now, a, a)) }
	p.arrive = func(table *Table, a *Arrived) {
		if draw.IntN(10) == 0 {
			table.Refuse(a.Receipt, RefuseNotBound)
		} else {
			table.Taken(a.Receipt)
		}
	}
	for _, table := range p.sides {
		table.numbers.Unindexed = unindexed
		table.numbers.Sessions = 20 + draw.IntN(20)
		table.numbers.PeerSessions = 20 + draw.IntN(20)
	}
	for msg := range uint64(150) {
		side := draw.IntN(2)
		table, peer := p.sides[side], p.urls[1-side]
		table.Advance(p.now)
		switch draw.IntN(40) {
		case 0, 1:
			if len(p.sides[0].channels.byStub)+len(p.sides[1].channels.byStub) == 0 {
				p.channel()
			}
		case 2:
			table.ChannelGone(channelStub, "closed")
		case 3:
			p.dead[channelStub] = true
		case 4:
			p.dead[relayStub] = true
		case 5, 6, 7:
			clear(p.dead)
		case 8:
			table.Notice(relayStub, 1, frame.NoticeNoRuntime)
		case 9:
			table.RelayOpened(relayStub)
			table.HandleNamed(relayStub, 5, peer)
		default:
			key := Key{Relay | Direct*CarrierSet(draw.IntN(2)), fmt.Sprint(draw.IntN(15))}
			size := 1 << draw.IntN(20)
			m := Message{Msg: msg + 1, From: table.self, To: peer, Size: size, Deadline: p.now + 9000, Lazy: size < 9}
			table.Post(peer, key, relayStub, m)
		}
		p.run(side)
		p.until(p.now + 1<<draw.IntN(12))
	}
	return trace
}

func TestTheLaneIndexChangesNothing(t *testing.T) {
	for seed := range tier.EachSeed(40) {
		if !slices.Equal(walkWithLanes(t, seed, 1), walkWithLanes(t, seed, 1000)) {
			t.Errorf("seed %d: the tables act differently with the index", seed)
		}
	}
}

func TestPastLanesAreNotVisited(t *testing.T) {
	p := newPair(t)
	for lane := range uint64(300) {
		p.sides[0].Advance(p.now)
		m := Message{Msg: lane + 1, From: p.urls[0], To: p.urls[1], Size: 1, Deadline: p.now + 30_000}
		p.sides[0].Post(p.urls[1], Key{Relay, fmt.Sprint(lane)}, relayStub, m)
		p.run(0)
		p.until(p.now + 1000)
	}
	for i, table := range p.sides {
		if active := table.peers.byURL[p.urls[1-i]].active(); len(active) != 1 || len(p.got[1]) != 300 {
			t.Errorf("side %d visits %d sessions after %d messages", i, len(active), len(p.got[1]))
		}
	}
}

// visit sends a message to a new peer, which vanishes without an answer.
func visit(t *testing.T, table *Table, number int) {
	url := numberedRuntime(t, number)
	m := Message{From: table.self, To: url, Size: 10, Deadline: table.now + 1000}
	if reason := table.Post(url, Key{Set: Relay}, serverStub, m); reason != "" {
		t.Fatalf("visitor %d: %s", number, reason)
	}
	table.runFor(10)
	table.Notice(serverStub, table.relays.findOrAdd(serverStub).out[url], frame.NoticeNoRuntime)
	table.runFor(20_000)
}

func TestVanishedPeersGiveUpTheirSessionsAndHandles(t *testing.T) {
	numbers := DefaultNumbers()
	numbers.Sessions = 100
	table := New(numberedRuntime(t, 0), 1_800_000_000_000, random.New(1), numbers)
	table.RelayOpened(serverStub)
	quiet := table.admission.session(table.peer(numberedRuntime(t, 1), serverStub), Key{Set: Relay})
	home := table.relays.findOrAdd(serverStub)
	handle := home.handle(&table.env, quiet.peer.url)
	for number := range 1000 {
		visit(t, table, 2+number)
	}
	if table.sessions.byID.Get(quiet.id) == nil || home.out[quiet.peer.url] != handle {
		t.Error("visitors displaced a peer that is connected")
	}
	if len(home.out) > minReusedHandles {
		t.Errorf("%d handles", len(home.out))
	}
}

func TestARefusalIsNotRepeatedToAPeerThatLeft(t *testing.T) {
	p := newPair(t)
	p.both(1, 10)
	p.until(p.now + 1000)
	p.arrive = func(table *Table, a *Arrived) {
		p.dead[relayStub] = true
		table.Refuse(a.Receipt, RefuseNotBound)
	}
	p.post(1, 50, 10)
	p.until(p.now + 100)
	p.vacated()
	p.until(p.now + 10_000)
	if p.wakes[0] != 0 {
		t.Error("a timer still runs")
	}
	clear(p.dead)
	p.until(p.now + 10_000)
	if got := p.settled[1][50]; got.Outcome != PeerNotBound {
		t.Errorf("after the peer's return: %+v", got)
	}
}

func TestServerLimitsDepartedPeersByBytesAndAge(t *testing.T) {
	const each = 8
	table := newServer(t)
	table.SetCosts(Costs{Session: 3, Departed: 5})
	for number := range 10 {
		visit(t, table, 1+number)
	}
	table.Shed(3 * each)
	table.runFor(1)
	if table.DepartedBytes() != 7*each || table.peers.byURL[numberedRuntime(t, 3)] != nil {
		t.Errorf("%d bytes are left, want those of the last seven peers", table.DepartedBytes())
	}
	table.runFor(serverRetention)
	handles := table.relays.find(serverStub).out
	if table.DepartedBytes() != 0 || len(table.peers.byURL)+len(handles) != 0 || table.Wake() != 0 {
		t.Errorf("%d peers, %d bytes or a timer outlast the retention", len(table.peers.byURL), table.DepartedBytes())
	}
}
