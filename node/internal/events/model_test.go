package events

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

const (
	stepsPerSeed = 80
	tick         = 250 * time.Millisecond // between the model's actions; more than latency
)

var roomNames = []string{"a", "b"}

// A client is a user, or a member of a room.
type client struct {
	subject Subject
	at      *node     // nil while it is absent
	returns time.Time // if it is only reconnecting
}

// A run plays one seed. Clients that reconnect do so just within the grace periods.
type run struct {
	*rand.Rand
	subscriber
	t        *testing.T
	settings destinations.Config
	trace    []string

	network *network // nil on a single node
	nodes   []*node
	users   *users
	clients []*client

	owner    *owner           // nil during a failover
	disk     *journaltest.Log // for the next owner
	takeover time.Time
	resume   func() // while writes hang, so that a crash loses them
	stalled  bool   // the subscriber takes nothing

	laggard *laggard // nil if full subscriptions refuse events
	prompt  bool     // the subscriber shares the laggard's limit, so it neither stalls nor waits for the disk
}

func TestEventsAreTrueAndConverge(t *testing.T) {
	tier.Integration(t)
	tally := map[string]int{}
	seeds := tier.Seeds(20)
	for seed := tier.FirstSeed(); seed < tier.FirstSeed()+seeds && !t.Failed(); seed++ {
		synctest.Test(t, func(t *testing.T) { newRun(t, seed, tally).play() })
	}
	for _, kind := range []string{userOffline, memberLeft, roomVacated, logChanged, logDeleted, "failovers", "notices"} {
		if tally[kind] == 0 && seeds >= 10 {
			t.Errorf("no seed had %s", kind)
		}
	}
	t.Log(tally)
}

func newRun(t *testing.T, seed int, tally map[string]int) *run {
	r := &run{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), t: t, users: &users{online: map[Subject]bool{}}}
	r.logf("seed %d; repeat: TIER=integration FIRST_SEED=%[1]d SEEDS=1", seed)
	groups := [][]string{{"rooms", "members"}, {"rooms", "members"}, {"rooms"}, {"members"}}[r.IntN(4)]
	r.settings.Events.Publish = append(groups, "users", "logs")
	r.chooseLimit(seed)
	r.subscriber = subscriber{
		config: r.settings.Events.WithDefaults(), truth: map[Subject]history{}, readLog: r.describeLog, tally: tally,
		bodies: map[string]string{}, present: map[Subject]bool{}, logs: map[string]string{},
	}
	for i := range 3 {
		r.clients = append(r.clients, &client{subject: Subject{User: fmt.Sprint("user", i)}})
		for _, room := range roomNames {
			r.clients = append(r.clients, &client{subject: Subject{room, fmt.Sprint(room, i), "address", "ann"}})
		}
	}
	count := 1
	if seed%2 == 0 {
		r.network, count = &network{nodes: map[*node]bool{}}, 3
	}
	for range count {
		r.nodes = append(r.nodes, r.network.startNode())
	}
	if seed%10 != 1 {
		r.disk = &journaltest.Log{}
	}
	return r
}

// chooseLimit decides what makes a subscription full.
func (r *run) chooseLimit(seed int) {
	r.laggard = &laggard{habit: away, seen: map[string]bool{}}
	limit := destinations.Setting{Match: allEvents, MaxMessages: 2 + r.IntN(12)}
	switch seed % 3 {
	case 0:
		limit.WhenFull, r.laggard = "refuse", nil
		r.settings.Settings = append(r.settings.Settings, limit)
	case 1:
		r.settings.Limits.PerUser.Storage = (5 + r.IntN(8)) << 10
	case 2:
		r.settings.Settings, r.prompt = append(r.settings.Settings, limit), true
	}
}

func (r *run) logf(format string, args ...any) {
	r.trace = append(r.trace, time.Now().Format("04:05.00 ")+fmt.Sprintf(format, args...))
}

func (r *run) check(err error) {
	if err != nil && !r.t.Failed() {
		r.t.Errorf("%v\nafter these steps:\n%s", err, strings.Join(r.trace, "\n"))
	}
}

func (r *run) play() {
	r.wait(tick)
	for step := range stepsPerSeed {
		if step%20 == 19 { // so that no earlier disruption covers for the next one
			r.wait(r.config.RecoveryGrace)
			r.disrupt()
		}
		r.step()
		r.wait(tick * time.Duration([]int{1, 1, 1, 2, 4, 8, 24}[r.IntN(7)]))
	}
	for r.owner == nil {
		r.wait(tick)
	}
	r.logf("all faults end, but for the laggard's")
	r.setDisk(false, false)
	r.stalled = false
	r.wait(r.config.RecoveryGrace + r.config.Grace)
	r.check(r.compare(roomNames))
	r.check(r.checkSequenceRule(r.Rand))
	if r.laggard != nil {
		r.laggard.adopt(reads)
		r.wait(4 * tick)
		r.check(r.laggard.compare(r.all, r.tally))
	}
	p := r.owner.publisher
	r.owner.crash()
	r.check(require(p.presence.idle() && p.logs.idle(), "the publisher has work left"))
	for _, n := range r.nodes {
		n.stop(true)
	}
	time.Sleep(meshTimeout)
}

func (r *run) step() {
	c, room := r.clients[r.IntN(len(r.clients))], roomNames[r.IntN(len(roomNames))]
	switch n := r.IntN(112); {
	case n < 35:
		r.arriveOrLeave(c)
	case n < 55 && c.at != nil:
		r.logf("%v reconnects", c.subject)
		r.disconnect(c, r.config.Grace)
	case n < 60:
		r.disrupt()
	case r.owner == nil:
	case n < 75:
		r.appendTo(room)
	case n < 80:
		r.logf("the log of %s is deleted", room)
		r.owner.logs.Delete(&roomwire.LogRequest{Room: room})
	case n < 85:
		r.stalled = !r.stalled && !r.prompt
		r.logf("the subscriber is stalled: %t", r.stalled)
	case n < 95:
		r.setDisk(r.IntN(3) == 0, r.IntN(3) == 0 && !r.prompt)
	case n < 100:
		r.disrupt()
	case r.laggard == nil:
	case n < 108:
		r.laggard.adopt(habits[r.IntN(len(habits))])
		r.logf("the laggard %s", r.laggard.habit)
	case n < 110:
		r.logf("a group of the laggard's user gets stuck")
		stickGroup(r.owner.broker)
	default:
		r.logf("the stuck group is deleted")
		r.owner.broker.Delete(jobs)
	}
}

func (r *run) disrupt() {
	if r.owner == nil || r.owner.disk == nil || r.IntN(4) == 0 { // without storage, nothing outlasts a restart
		r.moveRoom(roomNames[r.IntN(len(roomNames))])
	} else {
		r.restartNode(r.IntN(len(r.nodes)), r.IntN(3) > 0)
	}
}

// wait lets time pass, in which clients return, a node takes over, and the subscriber receives.
func (r *run) wait(duration time.Duration) {
	for end := time.Now().Add(duration); time.Now().Before(end); time.Sleep(tick) {
		if r.owner == nil && !time.Now().Before(r.takeover) {
			if r.laggard != nil && r.IntN(2) == 0 { // what it has read but not acknowledged then waits again
				r.laggard.habit = away
			}
			r.owner = startOwner(r.t, r.settings, r.nodes[r.IntN(len(r.nodes))], r.users, r.disk, r.laggard)
			r.changed = map[string]time.Time{}
		}
		for _, c := range r.clients {
			if !c.returns.IsZero() && !time.Now().Before(c.returns) {
				r.setConnection(c, r.nodes[r.IntN(len(r.nodes))])
			}
		}
		// Like every protocol, it passes on only what is stored.
		for synctest.Wait(); r.owner != nil && r.resume == nil && !r.stalled && len(r.owner.received) > 0; {
			d := <-r.owner.received
			must(0, r.owner.journal.Sync())
			r.check(r.receive(d.Message))
			if r.IntN(20) == 0 {
				d.Return(false)
			} else {
				d.Accept()
			}
		}
		if r.laggard != nil && r.owner != nil && r.resume == nil {
			r.laggard.read(r.owner.journal.Sync)
		}
	}
}

func (r *run) setConnection(c *client, at *node) {
	if s := c.subject; s.Member == "" {
		r.users.set(s, at != nil)
	} else {
		cmp.Or(at, c.at).members.Member(s.Room, s.Member, s.Address, s.User, at != nil)
	}
	c.at, c.returns = at, time.Time{}
}

func (r *run) disconnect(c *client, within time.Duration) {
	r.setConnection(c, nil)
	c.returns = time.Now().Add(time.Duration(r.Int64N(int64(within - time.Second))))
}

func (r *run) arriveOrLeave(c *client) {
	switch {
	case c.at != nil:
		r.logf("%v leaves", c.subject)
		r.setConnection(c, nil)
	case c.returns.IsZero():
		r.logf("%v arrives", c.subject)
		r.setConnection(c, r.nodes[r.IntN(len(r.nodes))])
	default:
		return
	}
	r.noteTurn(c)
}

// noteTurn records that a client has arrived or left for good.
func (r *run) noteTurn(c *client) {
	r.truth[c.subject] = append(r.truth[c.subject], time.Now())
	room := Subject{Room: c.subject.Room}
	occupied := slices.ContainsFunc(r.clients, func(other *client) bool {
		return other.subject.Room == room.Room && r.truth[other.subject].present()
	})
	if room.Room != "" && occupied != r.truth[room].present() {
		r.truth[room] = append(r.truth[room], time.Now())
	}
}

// displace disconnects clients through no fault of theirs. Some never return.
func (r *run) displace(affected func(*client) bool) {
	for _, c := range r.clients {
		if c.at == nil || !affected(c) {
			continue
		}
		if r.disconnect(c, r.config.RecoveryGrace); r.IntN(4) == 0 {
			r.logf("%v does not return", c.subject)
			c.returns = time.Time{}
			r.noteTurn(c)
		}
	}
}

func (r *run) moveRoom(room string) {
	r.logf("the room %s moves", room)
	r.displace(func(c *client) bool {
		if c.subject.Room == room {
			c.at.members.Stopping()
		}
		return c.subject.Room == room
	})
}

func (r *run) restartNode(i int, killed bool) {
	n := r.nodes[i]
	r.logf("node %d restarts (killed: %t, owner: %t)", i, killed, r.owner.node == n)
	if r.owner.node == n {
		r.disk, r.owner, r.resume = r.owner.crash(), nil, nil
		r.takeover = time.Now().Add(time.Duration(r.Int64N(int64(10 * time.Second))))
		r.tally["failovers"]++
	}
	if killed {
		n.stop(true)
	} else {
		n.members.Stopping()
	}
	if r.displace(func(c *client) bool { return c.at == n }); !killed {
		n.stop(false)
	}
	r.nodes[i] = r.network.startNode()
}

func (r *run) setDisk(full, hanging bool) {
	disk := r.owner.disk
	if disk == nil {
		return
	}
	r.logf("the disk is full: %t; writes hang: %t", full, hanging)
	if disk.Full.Store(full); r.resume != nil {
		r.resume()
	}
	if r.resume = nil; hanging {
		r.resume = disk.Pause()
	}
}

func (r *run) appendTo(room string) {
	entry := roomwire.AppendSized(nil, []byte("entry"))
	_, _, err := r.owner.logs.AppendUnnumbered(roomwire.LogRequest{Room: room}, "", entry)
	r.logf("the log of %s gets an entry (error: %v)", room, err)
}

func (r *run) describeLog(room string) string {
	if info := must(r.owner.logs.Info(&roomwire.LogRequest{Room: room})).Info; info.ID != 0 {
		return fmt.Sprintf("log %d with %d entries", info.ID, info.Entries)
	}
	return ""
}
