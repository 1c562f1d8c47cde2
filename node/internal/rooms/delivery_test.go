package rooms_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/budget"
)

func TestMessagesStateAndLeave(t *testing.T) {
	onBothRoutes(t, func(t *testing.T, directLimit int) {
		s := startSite(t, longGrace, "")
		a, b, c := s.trio(directLimit)
		c.awaitMembers("a", "b", "c")
		if got := c.Members()[0]; got.Address != "hyperty://localhost/a" || got.Runtime != a.client.URL() {
			t.Errorf("got member %+v", got)
		}
		a.say("one")
		check(t, a.Send(s.ctx, b.client.Address(), "two"))
		a.say("three")
		b.expect("a: one", "a: two", "a: three")
		c.expect("a: one", "a: three")

		check(t, b.SetState(s.ctx, "B"))
		a.expect("state B") // and no echo before it
		c.expect("state B")

		check(t, a.Leave(s.ctx))
		wantError(t, a.Broadcast(s.ctx, "late"), host.Closed, "")
		check(t, b.Leave(s.ctx))
		check(t, c.Leave(s.ctx))
		memory := s.node.Load().Services().Budget
		eventually(t, "the memory is released", func() bool { return memory.UsedBy(budget.Messages) == 0 })
	})
}

func TestLeaveFollowsTheLastMessageAndWaitsForNoMember(t *testing.T) {
	onBothRoutes(t, func(t *testing.T, directLimit int) {
		s := startSite(t, longGrace, "")
		a, b, c := s.trio(directLimit)
		thaw := c.client.freeze()
		defer thaw()
		var want []string
		for n := range 500 {
			a.say(n)
			want = append(want, fmt.Sprint("a: ", n))
		}
		check(t, a.Leave(s.ctx))
		b.expect(append(want, "left a")...)
		thaw()
		c.expect(append(want, "left a")...)
	})
}

func TestSmallRoomUsesDirectConnectionsAndOutlivesTheNode(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, "")
	a, b := s.join("a", 2, host.Options{Loopback: true}), s.join("b", 2, host.Options{Loopback: true})
	eventually(t, "a message takes the direct path", func() bool {
		b.say("hello")
		m, ok := a.event().(*host.RoomMessage)
		return ok && m.Path == host.Direct
	})
	s.stop()
	b.say("alone")
	a.until("b: alone")
}

func TestSwitchingRoutesUnderTraffic(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, "")
	a, b, c := s.trio(3)
	underTraffic([]*member{a, b, c}, func() {
		for range 10 {
			guest := s.join("guest", 3, host.Options{})
			eventually(t, "the node fans out", func() bool { return !a.Direct() && !b.Direct() && !c.Direct() })
			last := map[string]float64{}
			for range 200 { // a newcomer starts somewhere, and misses nothing from there
				m := guest.event().(*host.RoomMessage)
				if previous, seen := last[m.Member.ID]; seen && m.Value() != previous+1 {
					t.Fatalf("the guest got %v after %v", m.Value(), previous)
				}
				last[m.Member.ID] = m.Value().(float64)
			}
			check(t, guest.Leave(s.ctx))
			eventually(t, "members fan out", func() bool { return a.Direct() && b.Direct() && c.Direct() })
		}
	})
}

func TestReconnectAndRestartUnderTraffic(t *testing.T) {
	onBothRoutes(t, inBubble(func(t *testing.T, directLimit int) {
		s := startBubbleSite(t, "")
		a, b, c := s.trio(directLimit)
		underTraffic([]*member{a, b, c}, func() {
			b.client.moveTo(s)
			check(t, b.SetState(s.ctx, "b")) // returns when the node has the member again
			c.client.moveTo(nil)
			for range 2 {
				s.stop()
				s.start()
				check(t, a.SetState(s.ctx, "a"))
				check(t, b.SetState(s.ctx, "b"))
			}
			c.client.moveTo(s) // long after the others
		})
	}))
}

func TestLostMemberReturnsAndIsTold(t *testing.T) {
	onBothRoutes(t, inBubble(func(t *testing.T, directLimit int) {
		s := startBubbleSite(t, "")
		a, b, _ := s.trio(directLimit)
		b.say("hello")
		a.expect("b: hello")
		synctest.Wait()           // b's next packet would wait for the answer to an open request
		thaw := b.client.freeze() // it does not see the acknowledgement, so it will resend
		defer thaw()
		b.say("before")
		a.expect("b: before")
		start := time.Now()
		b.client.moveTo(nil)
		thaw()
		a.expect("lost b")
		wantElapsed(t, "b was lost", start, defaultGrace, 100*time.Millisecond)
		a.say("missed")
		b.say("offline")
		b.client.moveTo(s)
		a.expect("join b", "b: offline")
		a.say("after")
		b.expect("gap", "a: after")
		b.awaitMembers("a", "c", "b")
	}))
}

func TestMemberThatDiesDuringARestartIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, "")
		a, b := s.join("a", 0, host.Options{}), s.join("b", 0, host.Options{})
		a.expect("join b")
		s.stop()
		b.client.moveTo(nil)
		s.start()
		check(t, a.SetState(s.ctx, "a")) // returns when a is back, which starts the room's recovery
		start := time.Now()
		a.expect("lost b")
		wantElapsed(t, "b was lost", start, defaultGrace-time.Second, time.Second+100*time.Millisecond)
	})
}

func TestLateMemberIsToldOfMessagesFromARoomThatEmptied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, "")
		a, late := s.join("a", 0, host.Options{NoDirect: true}), s.join("late", 0, host.Options{NoDirect: true})
		a.expect("join late")
		s.stop()
		late.client.moveTo(nil)
		s.start()
		a.say("missed")
		check(t, a.Leave(s.ctx))
		time.Sleep(defaultGrace + time.Second)
		if n := s.gauge("rooms"); n != 0 {
			t.Fatalf("%d rooms are left, want the room to be forgotten", n)
		}
		late.client.moveTo(s)
		late.expect("gap")
	})
}

func TestNewRunReplacesTheOldOne(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, "")
	key := must(identity.New())
	a, old := s.join("a", 0, host.Options{}), s.join("old", 0, host.Options{Key: key})
	old.client.moveTo(nil)
	s.join("new", 0, host.Options{Key: key})
	a.expect("join old", "lost old", "join new")
}

func TestLatestDropsSupersededValues(t *testing.T) {
	onBothRoutes(t, inBubble(func(t *testing.T, directLimit int) {
		s := startBubbleSite(t, "")
		a, b, c := s.trio(directLimit)
		thaw := c.client.freeze()
		defer thaw()
		a.say(host.Latest{Key: "colour", Value: "red"})
		b.expect("a: red")
		for n := range 100 {
			a.say(host.Latest{Key: "cursor", Value: n})
			b.expect(fmt.Sprint("a: ", n))
		}
		a.say("end")
		thaw()
		if got := c.until("a: end"); len(got) > 20 || got[0] != "a: red" || got[len(got)-1] != "a: 99" {
			t.Errorf("the frozen member got %q", got)
		}
	}))
}

// flood sends 40 MiB from a, all of which b must get.
func flood(a, b *member) {
	for n := range 80 {
		sendLarge(a, b, n)
	}
}

func sendLarge(a, b *member, n int) {
	a.say(fmt.Appendf(nil, "%08d%s", n, strings.Repeat(" ", 512<<10)))
	if others := b.until(fmt.Sprintf("a: %08d", n)); len(others) > 0 && !slices.Equal(others, []string{"slow c"}) {
		b.t.Fatalf("b got %q", others)
	}
}

func TestStalledMemberHoldsUpNobodyAndIsTold(t *testing.T) {
	tier.Integration(t)
	for name, test := range map[string]struct {
		directLimit int
		yaml        string
	}{"direct": {16, ""}, "node": {0, ""}, "node with little memory": {0, "limits: {memory: 16MiB}"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b, c := startSite(t, longGrace, test.yaml).trio(test.directLimit)
			thaw := c.client.freeze()
			defer thaw()
			flood(a, b)
			thaw()
			for n, got := range c.until("gap") {
				if got != fmt.Sprintf("a: %08d", n) {
					t.Fatalf("got %q as message %d, before the gap", got, n)
				}
			}
			c.say("back")
			a.until("c: back")
			a.say("end")
			c.until("a: end")
		})
	}
}

// Each membership counts its packets from 0, so one of the old feed must not arrive after the new welcome.
func TestPacketsFromBeforeAnEvictionDisplaceNoLaterOnes(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		a, b, c := startBubbleSite(t, "limits: {memory: 16MiB}").trio(0)
		synctest.Wait()
		thaw := c.client.freeze()
		defer thaw()
		for n := 0; len(a.Members()) == 3; n++ {
			sendLarge(a, b, n)
		}
		c.client.latency.Store(int64(10 * time.Millisecond)) // the rejoin takes less time than one large packet
		thaw()
		c.until("gap")
		for n := range 10 {
			time.Sleep(time.Minute / 2)
			a.say(n)
			c.expect(fmt.Sprint("a: ", n))
		}
	})
}

func TestRecoveryEndsEarlyWhenAllAreBack(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	s := startSite(t, longGrace, "")
	a, b := s.join("a", 0, host.Options{}), s.join("b", 0, host.Options{})
	a.expect("join b")
	s.stop()
	s.start()
	flood(a, b)
}

func TestUnreadMessagesAreBounded(t *testing.T) {
	tier.Integration(t)
	s := startSite(t, longGrace, "")
	a, b, c := s.trio(0)
	flood(a, b)
	check(t, a.Leave(s.ctx))
	eventually(t, "everything has arrived", func() bool { return len(c.Members()) == 2 })
	c.until("gap")
}
