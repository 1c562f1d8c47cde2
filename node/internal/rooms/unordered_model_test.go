package rooms_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

const matchTick = 33 * time.Millisecond

// A move is a numbered value of one key. Ordinary messages have the empty key.
type move struct {
	Number  int
	At      time.Time
	Padding string
}

// A player checks what it receives.
type player struct {
	*host.Room
	router *testbed.Router
	sent   map[string]int // by key

	mu     sync.Mutex
	newest map[string]move // by the sender's ID and the key
	lost   bool            // it has had a gap, or seen a member leave
}

func inMatch(t *testing.T, settings *destinations.Config, test func(*testing.T, *bubble.Node)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // lets the last timers run
		test(t, bubble.Start(t, server.Config{Settings: settings}))
	})
}

func newPlayer(t *testing.T, n *bubble.Node, o host.Options, join host.JoinOptions) *player {
	p := &player{router: n.StartRouter(), sent: map[string]int{}, newest: map[string]move{}}
	p.router.Up.SetShape(testbed.Shape{Delay: 15 * time.Millisecond})
	p.router.Down.SetShape(testbed.Shape{Delay: 15 * time.Millisecond})
	p.Room = must(n.ConnectThrough(p.router, o).Join(t.Context(), roomName, join))
	listed := map[string]bool{}
	for _, other := range p.Others() {
		listed[other.ID] = true
	}
	go func() {
		for event := range p.Events(t.Context()) {
			p.check(t, event, listed)
		}
	}()
	return p
}

func (p *player) check(t *testing.T, event host.RoomEvent, listed map[string]bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e := event.(type) {
	case *host.MemberJoined:
		listed[e.Member.ID] = true
	case *host.MemberLeft:
		listed[e.Member.ID] = false
		p.lost = true
	case *host.RoomGap:
		p.lost = true
	case *host.RoomMessage:
		var got move
		must(0, e.Decode(&got))
		last := p.newest[e.Member.ID+e.Latest].Number
		if !listed[e.Member.ID] || got.Number <= last || e.Latest == "" && got.Number != last+1 && !p.lost {
			t.Errorf("got %q %d after %d; its sender is listed: %t", e.Latest, got.Number, last, listed[e.Member.ID])
		}
		p.newest[e.Member.ID+e.Latest] = got
	}
}

func (p *player) send(t *testing.T, key string, size int) {
	p.sent[key]++
	var value any = move{p.sent[key], time.Now(), strings.Repeat("x", size)}
	if key != "" {
		value = host.Unordered{Key: key, Value: value}
	}
	check(t, p.Broadcast(t.Context(), value))
}

func (p *player) newestOf(sender *player, key string) (newest move, lost bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.newest[sender.Self().ID+key], p.lost
}

// TestMatchModel checks that values of a key come in order and once, that the last one arrives, and that members with a
// timeout never have two hosts. Links are slow, stall and break; secrets, policies and rate limits are drawn too.
func TestMatchModel(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for seed := range tier.EachSeed(24) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 5))
			settings := new(destinations.Config)
			settings.Limits.PerConnection.MessagesPerSecond = []int{0, 0, 12}[random.IntN(3)]
			inMatch(t, settings, func(t *testing.T, n *bubble.Node) { playMatch(t, n, random) })
		})
	}
}

func playMatch(t *testing.T, n *bubble.Node, random *rand.Rand) {
	pick := func(values ...int) int { return values[random.IntN(len(values))] }
	join := host.JoinOptions{Secret: []string{"", secret}[pick(0, 1)]}
	join.Timeout = time.Duration(pick(0, 1, 2, 6)) * time.Second
	var players []*player
	for range 3 {
		join.DirectLimit = new(pick(0, 16))
		players = append(players, newPlayer(t, n, host.Options{Policy: []string{"", allowsAll}[pick(0, 0, 1)]}, join))
	}
	pass := func(ticks int) {
		for range ticks {
			time.Sleep(matchTick)
			if join.Timeout > 0 {
				checkOneHost(t, players)
			}
		}
	}
	for range 150 {
		p := players[pick(0, 1, 2)]
		link := []*testbed.Link{&p.router.Up, &p.router.Down}[pick(0, 1)]
		switch action := random.IntN(150); {
		case action < 130:
			p.send(t, fmt.Sprint("key", pick(0, 0, 1)), pick(0, 0, 0, 1500))
		case action < 145:
			p.send(t, "", pick(0, 0, 30_000))
		case action < 148:
			link.SetShape(testbed.Shape{Delay: time.Duration(pick(5, 150)) * time.Millisecond, Rate: pick(0, 60_000)})
		case action == 148:
			link.Stall(time.Duration(pick(300, 1500, 3000)) * time.Millisecond)
		default:
			p.router.Cut()
		}
		pass(pick(0, 1))
	}
	pass(400)
	for _, p := range players {
		checkLastValues(t, p, players, join.Timeout > 0)
	}
}

func checkOneHost(t *testing.T, players []*player) {
	synctest.Wait()
	hosts := 0
	for _, p := range players {
		if p.Connected() && p.Members()[0].ID == p.Self().ID {
			hosts++
		}
	}
	if hosts > 1 {
		t.Fatalf("%d members take themselves for the host", hosts)
	}
}

func checkLastValues(t *testing.T, p *player, players []*player, mayBeLost bool) {
	if !p.Connected() || len(p.Members()) != len(players) {
		t.Errorf("a member has not recovered: %d members, %v", len(p.Members()), p.Err())
	}
	for _, sender := range players {
		for key, last := range sender.sent {
			got, lost := p.newestOf(sender, key)
			if sender != p && got.Number != last && !(lost && mayBeLost) {
				t.Errorf("the last value of %q is %d, got %d", key, last, got.Number)
			}
		}
	}
}

func TestUnorderedValuesStayFreshOnTheRelay(t *testing.T) {
	for name, c := range map[string]struct{ up, down, world, size int }{
		"behind an upload":        {up: 250_000, world: 800_000},
		"behind a download":       {down: 250_000, world: 800_000},
		"too much for an uplink":  {up: 10_000, size: 600},
		"too much for a downlink": {down: 10_000, size: 600},
	} {
		t.Run(name, func(t *testing.T) {
			onBothRoutes(t, func(t *testing.T, directLimit int) {
				inMatch(t, nil, func(t *testing.T, n *bubble.Node) {
					sender := newPlayer(t, n, host.Options{}, host.JoinOptions{DirectLimit: &directLimit})
					receiver := newPlayer(t, n, host.Options{}, host.JoinOptions{})
					sender.router.Up.SetShape(testbed.Shape{Delay: 15 * time.Millisecond, Rate: c.up})
					receiver.router.Down.SetShape(testbed.Shape{Delay: 15 * time.Millisecond, Rate: c.down})
					var oldest time.Duration
					for tick := range 180 {
						if tick == 30 {
							sender.send(t, "", c.world)
						}
						sender.send(t, "position", c.size)
						time.Sleep(matchTick)
						if got, _ := receiver.newestOf(sender, "position"); tick >= 30 {
							oldest = max(oldest, time.Since(got.At))
						}
					}
					if oldest > time.Second {
						t.Errorf("the newest position became %v old", oldest)
					}
				})
			})
		})
	}
}

func TestTimeoutRemovesOnlyASilentMember(t *testing.T) {
	inMatch(t, nil, func(t *testing.T, n *bubble.Node) {
		first := newPlayer(t, n, host.Options{}, host.JoinOptions{Timeout: time.Second})
		second := newPlayer(t, n, host.Options{}, host.JoinOptions{})
		for range 600 {
			time.Sleep(matchTick)
			if !first.Connected() || len(second.Others()) != 1 {
				t.Fatal("a member that answers has timed out")
			}
		}
		first.router.Up.Stall(3 * time.Second)
		first.router.Down.Stall(3 * time.Second)
		time.Sleep(1300 * time.Millisecond)
		if first.Connected() || len(second.Others()) != 0 {
			t.Fatal("a silent member has not timed out")
		}
		eventually(t, "its return", first.Connected)
		if first.Members()[0].ID != second.Self().ID {
			t.Error("it has not returned as the last member")
		}
	})
}

func TestEarlyCopiesLeaveALargeMessageItsShareOfARateLimit(t *testing.T) {
	settings := new(destinations.Config)
	settings.Limits.PerConnection.MessagesPerSecond = 4
	inMatch(t, settings, func(t *testing.T, n *bubble.Node) {
		sender := newPlayer(t, n, host.Options{}, host.JoinOptions{})
		receiver := newPlayer(t, n, host.Options{}, host.JoinOptions{})
		sender.router.Up.SetShape(testbed.Shape{Rate: 250_000})
		sender.send(t, "", 500_000)
		for range 150 {
			sender.send(t, "position", 0)
			time.Sleep(matchTick)
		}
		if got, _ := receiver.newestOf(sender, ""); got.Number != 1 {
			t.Error("the message has not arrived")
		}
	})
}
