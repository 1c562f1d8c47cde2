package rooms_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/server"
)

type numbered struct{ Writer, Number int }

// A tally is the state of an application for which a repeated, missing or late entry matters.
type tally struct {
	next     map[int]int // by writer
	position string
}

// follow reads until the tally has the wanted entries. It returns an error unless each came exactly once.
func (x *tally) follow(ctx context.Context, log *host.RoomLog, wanted map[int]int) error {
	for item, err := range log.Read(ctx, host.RoomLogReadOptions{After: x.position}) {
		var e numbered
		switch {
		case err != nil:
		case item.Type == host.LogSnapshot:
			x.next = nil
			err = item.Decode(&x.next)
		case item.Type == host.LogGap:
			err = fmt.Errorf("a gap after %s", x.position)
		case item.Type == host.LogEntry:
			if err = item.Decode(&e); err == nil && e.Number != x.next[e.Writer] {
				err = fmt.Errorf("got %v after %s, and has %v", e, x.position, x.next)
			}
			x.next[e.Writer]++
		}
		if err != nil {
			return err
		}
		x.position = item.Position
		if !slices.ContainsFunc(slices.Collect(maps.Keys(wanted)), func(w int) bool { return x.next[w] < wanted[w] }) {
			return nil
		}
	}
	return fmt.Errorf("the reader has ended with %v of %v: %w", x.next, wanted, ctx.Err())
}

// A logRun has three members write, read, take snapshots, and leave and return, while disturb does its part.
type logRun struct {
	t       *testing.T
	ctx     context.Context
	random  *rand.Rand
	options host.JoinOptions
	connect func() *client
	disturb func(clients []*client)
}

func (r *logRun) enter(c *client) (*host.Room, *host.RoomLog) {
	o := r.options
	o.DirectLimit = new([]int{0, 16, 16}[r.random.IntN(3)])
	room := must(c.Join(r.ctx, roomName, o))
	return room, must(room.OpenLog(r.ctx, host.RoomLogOptions{Live: r.random.IntN(5) != 0}))
}

func (r *logRun) run(rounds int) {
	const members, perRound = 3, 40
	clients, rooms, logs := make([]*client, members), make([]*host.Room, members), make([]*host.RoomLog, members)
	tallies := make([]tally, members)
	for i := range members {
		clients[i], tallies[i].next = r.connect(), map[int]int{}
		rooms[i], logs[i] = r.enter(clients[i])
	}
	report := func(err error) {
		if err != nil {
			r.t.Error(err)
		}
	}
	upTo := func(n int) map[int]int { return map[int]int{0: n, 1: n, 2: n} }
	for round := 0; round < rounds && !r.t.Failed(); round++ {
		var tasks sync.WaitGroup
		begun, first := make(chan bool, members), round*perRound
		for i, log := range logs {
			size, stop := []int{1, 2, 5, 20}[r.random.IntN(4)], first+1+r.random.IntN(perRound)
			tasks.Go(func() {
				for n := first; n < first+perRound; n += size {
					var values []any
					for k := range size {
						values = append(values, numbered{i, n + k})
					}
					if report(log.Append(r.ctx, values...)); n == first {
						begun <- true
					}
				}
			})
			if r.random.IntN(4) == 0 { // it falls behind a snapshot
				continue
			}
			tasks.Go(func() {
				report(tallies[i].follow(r.ctx, log, upTo(stop)))
				_, err := log.Snapshot(r.ctx, tallies[i].position, tallies[i].next)
				report(err)
			})
		}
		<-begun
		r.disturb(clients)
		tasks.Wait()
		i := r.random.IntN(members)
		report(rooms[i].Leave(r.ctx))
		rooms[i], logs[i] = r.enter(clients[i])
	}
	_, late := r.enter(r.connect())
	logs, tallies = append(logs, late), append(tallies, tally{next: map[int]int{}})
	for i := 0; i < len(logs) && !r.t.Failed(); i++ {
		report(tallies[i].follow(r.ctx, logs[i], upTo(rounds*perRound)))
	}
}

func TestLogModel(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for seed := range tier.EachSeed(3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			s := newSite(t, server.Config{DataDir: t.TempDir(), RoomGrace: longGrace})
			s.start()
			r := logRun{t: t, ctx: s.ctx, random: rand.New(rand.NewPCG(seed, 2))}
			r.options.Secret = []string{"", secret}[seed%2]
			r.connect = func() *client { return s.connect(host.Options{}) }
			r.disturb = func(clients []*client) {
				if n := r.random.IntN(6); n < len(clients) {
					clients[n].moveTo(s)
				} else if n == len(clients) {
					s.stop()
					s.start()
				}
			}
			r.run(10)
		})
	}
}

func TestLogOnACluster(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	sites := startMembers(t, server.Config{RoomGrace: longGrace})
	r, round, connected := logRun{t: t, ctx: sites[0].ctx, random: rand.New(rand.NewPCG(1, 3))}, 0, 0
	r.connect = func() *client {
		connected++
		return sites[connected%len(sites)].connect(host.Options{})
	}
	r.disturb = func(clients []*client) {
		if round++; round != 2 {
			return
		}
		owner := awaitOwner(t, sites)
		failed := sites[owner]
		sites = slices.Delete(sites, owner, owner+1)
		for _, c := range clients {
			c.site.CompareAndSwap(failed, sites[0])
		}
		failed.stop()
	}
	r.run(3)
}
