package rooms_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/destinations"
)

// A matchTrace comes from web/test/match/trace.mjs.
type matchTrace struct {
	Seed, Players int
	Kind          string
	Steps         []matchStep
}

type matchStep struct {
	At, Link, Node int
	Do, Coin       string
	Direct         bool
}

// TestMatchTraces plays the program of docs/games.md, translated to Go, on the traces of JavaScript's model.
func TestMatchTraces(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	script := fmt.Sprintf(`import { traceOf } from "../../../web/test/match/trace.mjs";
		console.log(JSON.stringify(%s.map(traceOf)))`, must(json.Marshal(slices.Collect(tier.EachSeed(15)))))
	var traces []matchTrace
	check(t, json.Unmarshal(must(exec.Command("node", "--input-type=module", "--eval", script).Output()), &traces))
	decisions := 0
	for _, trace := range traces {
		t.Run(fmt.Sprint("seed ", trace.Seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { decisions += playTrace(t, trace) })
		})
	}
	if decisions == 0 {
		t.Error("no host has decided anything")
	}
}

// A gamer is a player or a spectator. match.mu guards it.
type gamer struct {
	*client
	match          *match
	name           string
	thaw           func()
	present        bool
	isCurrent      bool              // its coins are from the present host
	room           *host.Room        // nil until it has joined
	coins, decided map[string]string // decided has what all players saw, since this one's last gap
}

type gameEvent struct {
	Grab  string
	Coins map[string]string
}

func (g *gamer) isHost() bool { return g.room != nil && g.room.Host().ID == g.room.Self().ID }

func (g *gamer) decide(coins map[string]string) {
	if g.isHost() {
		maps.Copy(coins, g.coins)
		g.send(gameEvent{Coins: coins})
	}
}

func (g *gamer) send(e gameEvent) {
	check(g.match.t, g.room.Broadcast(g.match.ctx, e))
	g.apply(e, g.name, true)
}

func (g *gamer) apply(e gameEvent, player string, fromHost bool) {
	if e.Coins != nil && fromHost {
		g.coins = e.Coins
		g.isCurrent = true
	}
	if e.Grab != "" {
		g.decide(map[string]string{e.Grab: player})
	}
	for coin, winner := range g.decided {
		if g.coins[coin] != winner {
			g.match.t.Errorf("%s shows %s for %q, after all saw it for %s", g.name, coin, g.coins[coin], winner)
			clear(g.decided)
		}
	}
}

func (g *gamer) play(ctx context.Context, direct bool) {
	m := g.match
	o := host.JoinOptions{State: g.name, Timeout: 3 * time.Second, HostEvents: true, DirectLimit: new(0)}
	if direct {
		o.DirectLimit = new(16)
	}
	room, err := g.Join(ctx, roomName, o)
	if err != nil && ctx.Err() != nil { // it has quit first
		return
	}
	must(room, err)
	defer room.Leave(m.ctx)
	m.locked(func() { g.room = room })
	for event := range room.Events(ctx) {
		m.locked(func() { g.handle(event) })
	}
}

func (g *gamer) handle(event host.RoomEvent) {
	switch e := event.(type) {
	case *host.RoomMessage:
		var value gameEvent
		must(0, e.Decode(&value))
		g.apply(value, nameOf(e.Member), e.FromHost)
	case *host.HostChanged:
		g.isCurrent = false
		g.decide(map[string]string{})
	case *host.MemberJoined:
		g.decide(map[string]string{})
	case *host.RoomGap:
		if e.Member.ID == "" {
			clear(g.decided)
		}
	}
}

type match struct {
	*site
	cluster   *virtualCluster // nil for a single node
	mu        sync.Mutex
	gamers    map[int]*gamer // by link
	quit      map[int]func()
	decisions int
}

func (m *match) locked(action func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	action()
}

func playTrace(t *testing.T, trace matchTrace) (decisions int) {
	m := &match{gamers: map[int]*gamer{}, quit: map[int]func(){}}
	if trace.Kind == "cluster" {
		m.cluster = startVirtualCluster(t, 3)
		m.site = m.cluster.site
	} else {
		m.site = startBubbleSite(t, withTokens)
	}
	for _, step := range trace.Steps {
		if step.Do == "enter" {
			m.addGamer(step.Link, step.Link < trace.Players)
		}
	}
	start := time.Now()
	for _, step := range trace.Steps {
		for due := start.Add(time.Duration(step.At) * time.Millisecond); time.Now().Before(due); m.checkHost() {
			time.Sleep(min(time.Until(due), matchTick))
		}
		m.apply(step)
	}
	for m.unrest() != "" && time.Since(start) < 3*time.Minute {
		time.Sleep(matchTick)
		m.checkHost()
	}
	if unrest := m.unrest(); unrest != "" {
		t.Error(unrest)
	}
	return m.decisions
}

// addGamer leaves out a spectator in a virtualCluster, which has no logins.
func (m *match) addGamer(link int, writes bool) {
	name := fmt.Sprint("p", link)
	var o host.Options
	if m.cluster == nil {
		o = as(name, destinations.Right{Pattern: "rooms.#", Send: writes, Consume: writes, Observe: true})
	} else if !writes {
		return
	}
	g := &gamer{client: m.connect(o), match: m, name: name, thaw: func() {}, decided: map[string]string{}}
	check(m.t, g.Ready(m.ctx))
	g.latency.Store(int64(time.Duration(link*link) * time.Millisecond))
	m.gamers[link] = g
}

func (m *match) apply(step matchStep) {
	if step.Do == "start" || step.Do == "stop" || step.Do == "kill" {
		m.changeNode(step)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch g := m.gamers[step.Link]; {
	case g == nil:
	case step.Do == "cut":
		g.moveTo(nil)
	case step.Do == "stall":
		g.thaw = g.freeze()
	case step.Do == "mend":
		g.site.Store(m.site)
		g.thaw()
	case step.Do == "enter":
		ctx, cancel := context.WithCancel(m.ctx)
		m.quit[step.Link] = cancel
		g.present = true
		go g.play(ctx, step.Direct)
	case step.Do == "grab" && g.room != nil:
		g.send(gameEvent{Grab: step.Coin})
	case step.Do == "quit":
		g.present = false
		m.quit[step.Link]()
	}
}

func (m *match) changeNode(step matchStep) {
	switch c := m.cluster; {
	case c == nil && step.Do == "start":
		m.start()
	case c == nil && step.Do == "stop":
		m.stop()
	case c == nil:
		m.crash()
	case step.Do == "start":
		c.add()
	case step.Do == "stop":
		c.stopNode(c.nodes[step.Node])
	default:
		c.removeNode(c.nodes[step.Node])
		if step.Node == 0 {
			c.elect()
		}
	}
}

func (m *match) checkHost() {
	synctest.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	hosts := slices.DeleteFunc(slices.Collect(maps.Values(m.gamers)), func(g *gamer) bool { return !g.isHost() })
	if len(hosts) > 1 {
		m.t.Fatalf("%s and %s both take themselves for the host", hosts[0].name, hosts[1].name)
	}
	if len(hosts) == 1 {
		m.noteDecisions(hosts[0])
	}
}

func (m *match) noteDecisions(h *gamer) {
	var present []*gamer
	for _, g := range m.gamers {
		if slices.ContainsFunc(h.room.Members(), func(x host.Member) bool { return nameOf(x) == g.name && !x.ReadOnly }) {
			present = append(present, g)
		}
	}
	for coin, winner := range h.coins {
		if !slices.ContainsFunc(present, func(g *gamer) bool { return !g.isCurrent || g.coins[coin] != winner }) {
			m.decisions++
			for _, g := range present {
				g.decided[coin] = winner
			}
		}
	}
}

// unrest says what keeps the match from being at rest, if anything.
func (m *match) unrest() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	present := slices.DeleteFunc(slices.Collect(maps.Values(m.gamers)), func(g *gamer) bool { return !g.present })
	for _, g := range present {
		switch first := present[0]; {
		case g.room == nil || !g.room.Complete() || len(g.room.Members()) != len(present):
			return g.name + " has a wrong list"
		case g.room.Host().ID != first.room.Host().ID, g.room.Host().ID == "" && !g.room.Self().ReadOnly:
			return g.name + " has a wrong host"
		case g.room.Host().ID != "" && !maps.Equal(g.coins, first.coins):
			return fmt.Sprintf("%s shows %v, and %s shows %v", g.name, g.coins, first.name, first.coins)
		}
	}
	return ""
}
