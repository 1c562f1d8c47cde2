package rooms_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/message"
)

// A ledger checks that members get what each sender says, once and in order. Senders count from 0.
type ledger struct {
	t  *testing.T
	mu sync.Mutex
	// By room and sender, how many messages the sender knows to be sent; and by listener too, how many have arrived.
	sent      map[[2]string]int
	received  map[[3]string]int
	listeners []*member
}

func newLedger(t *testing.T) *ledger {
	return &ledger{t: t, sent: map[[2]string]int{}, received: map[[3]string]int{}}
}

func (l *ledger) listen(m *member) {
	l.listeners = append(l.listeners, m)
	go func() {
		for event := range m.Events(l.t.Context()) {
			switch e := event.(type) {
			case *host.RoomMessage:
				sender, text, _ := strings.Cut(strings.Trim(string(e.Bytes()), `"`), " ")
				key := [3]string{m.Name(), sender, m.name}
				l.mu.Lock()
				if want := l.received[key]; text != strconv.Itoa(want) {
					l.t.Errorf("in %s, %s got %s of %s instead of %d", m.Name(), m.name, text, sender, want)
				}
				l.received[key] = must(strconv.Atoi(text)) + 1
				l.mu.Unlock()
			case *host.MemberJoined:
			default:
				if text := describe(e); !strings.Contains(text, " visitor") && l.t.Context().Err() == nil {
					l.t.Errorf("in %s, %s got %q", m.Name(), m.name, text)
				}
			}
		}
	}()
}

func (l *ledger) next(room, sender string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sent[[2]string{room, sender}]++
	return fmt.Sprint(sender, " ", l.sent[[2]string{room, sender}]-1)
}

func (l *ledger) awaitAll() {
	l.t.Helper()
	missing := ""
	defer func() {
		if missing != "" {
			l.t.Log(missing)
		}
	}()
	eventually(l.t, "all messages have arrived", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		for key, count := range l.sent {
			for _, m := range l.listeners {
				if got := l.received[[3]string{key[0], key[1], m.name}]; m.Name() == key[0] && m.name != key[1] && got != count {
					missing = fmt.Sprintf("%s has %d of the %d messages of %v", m.name, got, count, key)
					return l.t.Failed()
				}
			}
		}
		missing = ""
		return true
	})
}

// while repeats the actions side by side, until change returns.
func while(change func(), actions ...func()) {
	var group sync.WaitGroup
	done := make(chan struct{})
	for _, action := range actions {
		group.Go(func() {
			for {
				action()
				select {
				case <-done:
					return
				case <-time.After(20 * time.Millisecond): // bounds the load
				}
			}
		})
	}
	defer group.Wait()
	defer close(done)
	change()
}

// populate has each client join six rooms, the first with a secret, and returns the names of the other five.
func (l *ledger) populate(clients []*client, random *rand.Rand) (plain []string) {
	var names []string
	for i := range 6 {
		names = append(names, fmt.Sprint("room-", random.Uint32()))
		for k, client := range clients {
			o := host.JoinOptions{DirectLimit: new([]int{0, 0, 16}[random.IntN(3)])}
			if i == 0 {
				o.Secret = secret
			}
			l.listen(client.enter(l.t, names[i], fmt.Sprint("member", k), o))
		}
	}
	return names[1:]
}

func (l *ledger) talk() {
	for range 6 {
		m := l.listeners[rand.IntN(len(l.listeners))]
		m.say(l.next(m.Name(), m.name))
	}
}

// awaitReturns waits until every listener is back in its room. Until then, a room may seem to lack members.
func (l *ledger) awaitReturns() {
	for _, m := range l.listeners {
		check(l.t, m.SetState(m.ctx, m.name))
	}
}

// TestMovesLoseNothing adds and removes nodes under traffic. Members must notice nothing: no gap, no leave, and all
// messages once and in order, also those of callers of the HTTP API and of visitors that leave at once.
func TestMovesLoseNothing(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for seed := range tier.EachSeed(1) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testMoves(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

// The steps of testMoves.
const (
	addNode = iota
	stopOtherNode
	immovableVisit
	stopOwner
)

// A movesRun is the traffic of one run of testMoves.
type movesRun struct {
	*ledger
	cluster            *virtualCluster
	random             *rand.Rand
	plain              []string // the rooms without a secret
	movable, immovable *client  // the visitors
	visits             atomic.Int64
}

func testMoves(t *testing.T, random *rand.Rand) {
	r := &movesRun{ledger: newLedger(t), cluster: startVirtualCluster(t, 2), random: random}
	clients := []*client{r.connect(host.Options{}), r.connect(host.Options{Name: "named"}), r.connect(host.Options{})}
	r.plain = r.populate(clients, random)
	r.movable = r.connect(host.Options{})
	r.immovable = r.connect(host.Options{Policy: namesService})
	steps := []int{addNode, stopOtherNode, immovableVisit, stopOwner, addNode}
	random.Shuffle(len(steps), func(i, k int) { steps[i], steps[k] = steps[k], steps[i] })
	for _, step := range steps {
		r.step(step)
		r.awaitAll()
		if t.Failed() {
			return
		}
	}
}

// connect gives a client some latency. Without it, no message would be in flight when a room moves.
func (r *movesRun) connect(o host.Options) *client {
	c := r.cluster.connect(o)
	c.latency.Store(int64(time.Duration(1+r.random.IntN(30)) * time.Millisecond))
	return c
}

func (r *movesRun) step(step int) {
	c := r.cluster
	if len(c.nodes) == 1 && (step == stopOtherNode || step == stopOwner) {
		step = addNode
	}
	r.t.Logf("step %d with %d nodes", step, len(c.nodes))
	owner := c.nodes[0]
	call := func() { r.broadcastAsGuest(owner) }
	traffic := []func(){r.talk, call, func() { r.visit(r.movable) }}
	switch step {
	case addNode:
		while(func() { c.add() }, traffic...)
		time.Sleep(settleTime - time.Second) // no room with members moves yet
		while(func() {
			time.Sleep(2 * time.Second)
			c.awaitBalance()
		}, traffic...)
	case stopOtherNode:
		other := c.nodes[1+r.random.IntN(len(c.nodes)-1)]
		while(func() {
			c.stopNode(other)
			c.awaitBalance()
		}, traffic...)
	case immovableVisit:
		while(func() { r.visit(r.immovable) }, traffic...)
		time.Sleep(holdTime - time.Second)
		while(func() { time.Sleep(2 * time.Second) }, traffic...) // the room leaves the owner again
	case stopOwner: // what only the queue owner has ends with it
		while(func() {
			c.stopNode(owner)
			c.awaitBalance()
		}, r.talk)
		r.awaitReturns()
	}
}

func (r *movesRun) visit(visitor *client) {
	n := int(r.visits.Add(1))
	room := r.plain[n%len(r.plain)]
	m := visitor.enter(r.t, room, fmt.Sprint("visitor", n), host.JoinOptions{})
	if listed := len(m.Members()); listed < 4 {
		r.t.Errorf("a visitor finds only %d members in %s", listed, room)
	}
	m.say(r.next(room, m.name), r.next(room, m.name))
	check(r.t, m.Leave(m.ctx))
}

// broadcastAsGuest makes the call that the HTTP API makes.
func (r *movesRun) broadcastAsGuest(owner *virtualNode) {
	room := r.plain[rand.IntN(len(r.plain))]
	text := []byte(r.next(room, "guest"))
	if _, err := owner.wellKnown.Broadcast(r.cluster.ctx, r.cluster.guest, room, message.Text, text); err != nil {
		r.t.Errorf("a broadcast in %s: %v", room, err)
	}
}

// TestStoppingNodesLoseNothing has what a virtualCluster lacks: real nodes on NATS, whose lease changes hands and whose
// clients reconnect elsewhere. It has only members, which resend, so that no result depends on how quick a move is.
func TestStoppingNodesLoseNothing(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, noFailures, "")
	for i, name := range []string{"", "named", ""} {
		c.connect(c.sites[i], host.Options{Name: name})
	}
	l := newLedger(t)
	l.populate(c.clients, rand.New(rand.NewPCG(0, 0)))
	owner := c.owner()
	other := c.sites[slices.IndexFunc(c.sites, func(s *site) bool { return s != owner })]
	for _, s := range []*site{other, owner} {
		while(func() {
			c.stop(s)
			c.awaitBalance()
		}, l.talk)
		l.awaitReturns()
		l.awaitAll()
	}
}
