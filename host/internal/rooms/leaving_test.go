package rooms

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/host/internal/rooms/stored"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/runtime/message"
)

// These rooms leave over one slow uplink. web/test/unit/leaving.test.ts is the same in TypeScript.

func (n *faultyNode) joinMany(count int) (members []*Membership) {
	for range count {
		members = append(members, n.join())
	}
	return members
}

// slowDown passes requests in turn at 20 kB/s, except those from the address stuck.
func (n *faultyNode) slowDown(stuck string) {
	n.locked(func() {
		n.uplink = func(out layer.Outgoing) time.Duration {
			if out.From == stuck {
				return time.Hour
			}
			delay := max(0, time.Until(*n.busyUntil.Load())) + time.Duration(len(out.Body))*time.Millisecond/20
			if delay > 50*time.Millisecond {
				n.busyUntil.Store(new(time.Now().Add(delay)))
			}
			return delay
		}
	})
}

func TestRoomsThatLeaveTogetherWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFaultyNode(t)
		members := n.joinMany(10)
		n.slowDown("")
		var group sync.WaitGroup
		for _, m := range members {
			testbed.Check(t, m.Publish(t.Context(), Head{}, message.Text, make([]byte, 50_000)))
			group.Go(func() {
				if err := m.Leave(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		group.Wait()
	})
}

func TestLeavingWaitsForALargeMessageBehindThatOfAnotherRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFaultyNode(t)
		members := n.joinMany(2)
		n.slowDown("")
		for _, m := range members {
			testbed.Check(t, m.Publish(t.Context(), Head{}, message.Text, make([]byte, 400_000)))
			synctest.Wait()
		}
		testbed.Check(t, members[1].Leave(t.Context()))
	})
}

func TestLeavingGivesUpWhenNothingMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFaultyNode(t)
		stuck := n.joinMany(2)[0]
		n.slowDown(stuck.endpoint.Address())
		testbed.Check(t, stuck.Publish(t.Context(), Head{}, message.Text, make([]byte, 400_000)))
		began := time.Now()
		err := stuck.Leave(t.Context())
		const want = 10 * time.Second // the flush timeout
		if took := time.Since(began); err == nil || took != want {
			t.Errorf("leaving has ended with %v after %v", err, took)
		}
	})
}

func TestLeavingWaitsForAnAppendBehindThoseOfOtherRooms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFaultyNode(t)
		members := n.joinMany(10)
		var logs []*stored.Log
		for _, m := range members {
			log, err := OpenLog(t.Context(), m, stored.Options{Live: true})
			testbed.Check(t, err)
			logs = append(logs, log)
		}
		n.slowDown("")
		for _, log := range logs {
			go log.Append(t.Context(), stored.Value{Form: message.Text, Body: make([]byte, 50_000)})
			synctest.Wait()
		}
		testbed.Check(t, members[9].Leave(t.Context()))
	})
}

func TestARoomThatStaysDoesNotHoldUpOneThatLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFaultyNode(t)
		stuck, busy := n.join(), n.join()
		n.slowDown(stuck.endpoint.Address())
		testbed.Check(t, stuck.Publish(t.Context(), Head{}, message.Text, []byte("lost")))
		left := make(chan error, 1)
		go func() { left <- stuck.Leave(t.Context()) }()
		for range 15 {
			testbed.Check(t, busy.Publish(t.Context(), Head{}, message.Text, []byte("chat")))
			time.Sleep(time.Second)
		}
		if len(left) == 0 || <-left == nil {
			t.Error("leaving has not given up")
		}
	})
}
