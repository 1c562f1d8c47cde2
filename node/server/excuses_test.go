package server

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/internal/lag"
)

// An excusedClient has lost its socket for good. It was in a room, held a job, and was its user's only connection.
type excusedClient struct {
	endExcuse            func()
	room                 *host.Room
	redelivered, offline atomic.Bool
}

func loseExcusedClient(t *testing.T) *excusedClient {
	ctx := t.Context()
	network := new(memnet.Network)
	config := Config{InMemory: true, Listen: anyPort, ConfigFile: configFile(t, withTokens+"events: {publish: [users]}")}
	s := must(StartContext(memnet.NewContext(ctx, network), config))
	t.Cleanup(s.Close)
	connect := func(url, user string) *host.Runtime {
		all := fields{"send": true, "consume": true, "createAddress": true, "pattern": "#"}
		events := fields{"consume": true, "pattern": "$SYS.events.#"}
		login := token(user, fields{"rights": []fields{all, events}})
		r := must(host.Connect(ctx, url, host.Options{Name: user, Token: login, Dial: network.Dial, NoDirect: true}))
		t.Cleanup(func() { r.Close() })
		check(t, r.Ready(ctx))
		return r
	}
	router := testbed.StartRouterOn(t, network, s.URL())
	object, page := connect(router.URL, "object"), connect(s.URL(), "page")
	c := &excusedClient{room: must(page.Join(ctx, "shop", host.JoinOptions{}))}
	must(object.Join(ctx, "shop", host.JoinOptions{}))
	must(object.Queue("jobs").Consume(ctx, func(*host.Delivered) error {
		<-ctx.Done()
		return context.Canceled
	}))
	check(t, page.Queue("jobs").Send(ctx, "job"))
	time.Sleep(time.Second)
	must(page.Queue("jobs").Consume(ctx, func(*host.Delivered) error {
		c.redelivered.Store(true)
		return nil
	}))
	must(page.Topic("$SYS.events.user.offline").Subscribe(ctx, func(*host.Delivered) error {
		c.offline.Store(true)
		return nil
	}))
	c.endExcuse = s.node.Excuses().Begin("object", "object")
	router.PointAt("ws://127.0.0.1:1/ws") // nothing listens there in this network
	router.Cut()
	return c
}

func (c *excusedClient) expectGone(t *testing.T, want bool) {
	t.Helper()
	left := len(c.room.Others()) == 0
	if left != want || c.redelivered.Load() != want || c.offline.Load() != want {
		t.Errorf("left: %t; job given to another: %t; offline: %t", left, c.redelivered.Load(), c.offline.Load())
	}
}

func TestGracePeriodsBeginWhenAnExcuseEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := loseExcusedClient(t)
		time.Sleep(50 * time.Second)
		c.endExcuse()
		time.Sleep(3 * time.Second)
		c.expectGone(t, false)
		time.Sleep(10 * time.Second)
		c.expectGone(t, true)
	})
}

func TestAnExcuseDoesNotLastForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := loseExcusedClient(t)
		time.Sleep(lag.MaxExcuse + 15*time.Second)
		c.expectGone(t, true)
	})
}

func TestARoomWaitsForAnExcusedMemberAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		network := new(memnet.Network)
		startNode := func() *Server {
			s := must(StartContext(memnet.NewContext(ctx, network), Config{InMemory: true, Listen: anyPort}))
			t.Cleanup(s.Close)
			return s
		}
		first := startNode()
		join := func() (*host.Room, *testbed.Router) {
			router := testbed.StartRouterOn(t, network, first.URL())
			r := must(host.Connect(ctx, router.URL, host.Options{Dial: network.Dial, NoDirect: true}))
			t.Cleanup(func() { r.Close() })
			return must(r.Join(ctx, "shop", host.JoinOptions{})), router
		}
		join()
		room, router := join()
		check(t, room.WaitComplete(ctx))
		first.Close()

		second := startNode()
		endExcuse := second.node.Excuses().Begin("object", "")
		router.PointAt(second.URL())
		time.Sleep(3 * time.Minute)
		if !room.Connected() || len(room.Others()) != 1 {
			t.Errorf("connected: %t; others: %v", room.Connected(), room.Others())
		}
		endExcuse()
		time.Sleep(10 * time.Second)
		if len(room.Others()) != 0 {
			t.Error("the member is still listed")
		}
	})
}
