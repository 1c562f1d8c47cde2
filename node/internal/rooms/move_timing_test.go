package rooms_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/internal/rooms"
)

// The durations that docs/internals/room-partitions.md states.
const (
	settleTime      = 30 * time.Second
	holdTime        = 30 * time.Second
	orphanFlushTime = 2 * time.Second
	returnHold      = 2 * time.Second
)

// wantElapsed checks the time since start in a bubble. The product's timers and polls may add up to slack.
func wantElapsed(t *testing.T, what string, start time.Time, want, slack time.Duration) {
	t.Helper()
	if got := time.Since(start); got < want || got > want+slack {
		t.Errorf("%s after %v, want %v to %v", what, got, want, want+slack)
	}
}

func TestNewNodeGetsEmptyPartitionsAtOnceAndOccupiedOnesLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtualCluster(t, 1)
		me := c.connect(host.Options{})
		for i := range 100 { // occupies most partitions, but not all
			me.enter(t, fmt.Sprint("team.", i), "a", host.JoinOptions{})
		}
		added := c.add()
		start := time.Now()
		eventually(t, "the node has empty partitions", func() bool { return added.stats().Partitions > 0 })
		wantElapsed(t, "the first partition moved", start, 0, time.Second)
		eventually(t, "the node has members", func() bool { return added.stats().Members > 0 })
		wantElapsed(t, "the first member moved", start, settleTime, time.Second)
		early := added.stats().Partitions
		time.Sleep(time.Second)
		if moved := added.stats().Partitions - early; moved < 2 || moved > 8 {
			t.Errorf("%d partitions with members moved in a second, want a few", moved)
		}
		eventually(t, "the node has its share", func() bool { return added.stats().Partitions == rooms.Partitions/2 })
	})
}

// TestRulesKeepARoomOnTheOwner has clients whose pins or policy are about the well-known service.
func TestRulesKeepARoomOnTheOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtualCluster(t, 2)
		owner, other := c.nodes[0], c.nodes[1]
		time.Sleep(settleTime) // so that only holdTime delays the room's return
		const blocksOneName = `{"message": {"rules": [{"decision": false,
			"condition": {"attribute": "source", "operator": "equals", "params": "hyperty://localhost/spam"}}]}}`
		plain := c.connect(host.Options{Policy: blocksOneName})
		pinning := c.connect(host.Options{Pins: map[string]string{"destinations": c.ownerKey.ID()}})
		room := c.roomAt(other, plain)
		a := plain.enter(t, room, "a", host.JoinOptions{})
		b := pinning.enter(t, room, "b", host.JoinOptions{})
		if len(b.Members()) != 2 || owner.stats().Members != 2 {
			t.Errorf("b lists %v, and the owner has %d members", b.Members(), owner.stats().Members)
		}
		time.Sleep(time.Second) // so that the coordinator sees b
		start := time.Now()
		check(t, b.Leave(b.ctx))
		a.expect("join b", "left b")
		eventually(t, "the room has left the owner", func() bool { return other.stats().Members == 1 })
		const coordinatorTick = 250 * time.Millisecond // it last saw b up to one tick before the start
		wantElapsed(t, "the room left the owner", start, holdTime-coordinatorTick, time.Second)
		check(t, plain.SetPolicy(a.ctx, namesService))
		eventually(t, "the room is back", func() bool { return owner.stats().Members == 1 })
	})
}

// pairAwayFromTheOwner returns two members of a room on the cluster's second node.
func (c *virtualCluster) pairAwayFromTheOwner() (a, b *member) {
	ann, bob := c.connect(host.Options{}), c.connect(host.Options{})
	room := c.roomAt(c.nodes[1], ann)
	a = ann.enter(c.t, room, "a", host.JoinOptions{})
	b = bob.enter(c.t, room, "b", host.JoinOptions{})
	a.expect("join b")
	return a, b
}

// stopSecondNode returns as soon as the owner has all partitions. The node may then still be closing.
func (c *virtualCluster) stopSecondNode() {
	owner, other := c.nodes[0], c.nodes[1]
	var stopping sync.WaitGroup
	stopping.Go(func() { c.stopNode(other) })
	c.t.Cleanup(stopping.Wait)
	eventually(c.t, "the rooms have moved", func() bool { return owner.stats().Partitions == rooms.Partitions })
}

func TestMoveWaitsForMessagesThatNobodyWouldResend(t *testing.T) {
	for absence, want := range map[time.Duration]string{1900 * time.Millisecond: "a: last", 5 * time.Second: "gap"} {
		synctest.Test(t, func(t *testing.T) {
			c := startVirtualCluster(t, 2)
			a, b := c.pairAwayFromTheOwner()
			b.client.moveTo(nil)
			a.say("last")
			check(t, a.Leave(a.ctx))
			time.AfterFunc(absence, func() {
				b.client.moveTo(c.site)
				b.client.NetworkChanged() // ends the pause between its attempts to connect
			})
			start := time.Now()
			c.stopSecondNode()
			wantElapsed(t, "the room moved", start, min(absence, orphanFlushTime), 100*time.Millisecond)
			b.expect(want)
		})
	}
}

func TestAMemberOnALongLinkFollowsAMoveWithoutAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtualCluster(t, 2)
		near := c.connect(host.Options{})
		room := c.roomAt(c.nodes[1], near)
		router := testbed.StartRouterOn(t, c.network, c.url())
		router.Up.SetShape(testbed.Shape{Delay: 750 * time.Millisecond})
		router.Down.SetShape(testbed.Shape{Delay: 750 * time.Millisecond})
		far := &client{Runtime: must(host.Connect(c.ctx, router.URL, host.Options{NoDirect: true, Dial: c.network.Dial}))}
		far.site.Store(c.site)
		defer far.Close()
		a := near.enter(t, room, "a", host.JoinOptions{DirectLimit: new(0)})
		b := far.enter(t, room, "b", host.JoinOptions{})
		a.expect("join b")
		time.Sleep(10 * time.Second)
		c.stopSecondNode()
		a.say("after")
		b.expect("a: after")
		time.Sleep(20 * time.Second)
		b.say("here")
		a.expect("b: here")
	})
}

// afterMoveWithAFrozenMember runs a test as soon as a room has moved, which only one of its two members can follow.
func afterMoveWithAFrozenMember(t *testing.T, test func(*testing.T, *virtualCluster, *virtualNode, string)) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtualCluster(t, 2)
		a, b := c.pairAwayFromTheOwner()
		owner := c.nodes[0]
		thaw := b.client.freeze()
		defer thaw()
		c.stopSecondNode()
		test(t, c, owner, a.Name())
	})
}

// noticeLag is the most by which eventually is late in noticing a move.
const noticeLag = 2 * time.Millisecond

func TestGuestWaitsForMembersToFollowAMove(t *testing.T) {
	afterMoveWithAFrozenMember(t, func(t *testing.T, c *virtualCluster, owner *virtualNode, room string) {
		start := time.Now()
		members, complete, err := owner.wellKnown.Members(c.guest, room)
		wantElapsed(t, "the guest was served", start, returnHold-noticeLag, 100*time.Millisecond)
		if len(members) != 1 || complete || err != nil {
			t.Errorf("got %v, complete: %v, %v; want only a, in a list that is not complete", members, complete, err)
		}
	})
}

func TestNewcomerWaitsForMembersToFollowAMove(t *testing.T) {
	afterMoveWithAFrozenMember(t, func(t *testing.T, c *virtualCluster, owner *virtualNode, room string) {
		start := time.Now()
		c.connect(host.Options{}).enter(t, room, "newcomer", host.JoinOptions{})
		wantElapsed(t, "the newcomer joined", start, returnHold-noticeLag, time.Second)
	})
}

// In a rolling restart on a busy machine, a client can need more than the grace period to reach another node.
func TestAMemberThatReturnsLateAfterAFailoverMissesNothing(t *testing.T) {
	for stopped, name := range []string{"the owner", "the room's node", "another node"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startVirtualCluster(t, 3)
				a, b := c.pairAwayFromTheOwner()
				time.Sleep(time.Second)
				b.client.moveTo(nil)
				c.stopNode(c.nodes[stopped])
				a.say("hello")
				time.Sleep(10 * time.Second)
				b.client.moveTo(c.site)
				b.client.NetworkChanged()
				b.expect("a: hello")

				time.Sleep(10 * time.Second)
				start := time.Now()
				b.client.moveTo(nil)
				a.expect("lost b")
				wantElapsed(t, "a member was lost in a calm cluster", start, defaultGrace, 100*time.Millisecond)
			})
		})
	}
}
