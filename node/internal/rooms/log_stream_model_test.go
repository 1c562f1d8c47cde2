package rooms_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

const (
	modelEntryLimit = 6000
	lastEntry       = "last"
)

// A streamRun has members that append without waiting and follow the log, on links that are slow or break.
type streamRun struct {
	t       *testing.T
	ctx     context.Context
	node    *bubble.Node
	random  *rand.Rand
	secret  string
	writers sync.WaitGroup
	readers sync.WaitGroup

	mu        sync.Mutex
	confirmed []string   // IDs
	views     [][]string // the IDs that each follower has got
}

// TestStreamModel checks that a log has exactly the confirmed entries, each writer's in order, and that every follower
// gets that same sequence. Rate limits and entries that are too big refuse batches in the middle of a pipeline.
func TestStreamModel(t *testing.T) {
	tier.Integration(t)
	for seed := range tier.EachSeed(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) }) // lets the last timers run
				ctx, cancel := context.WithTimeout(t.Context(), bubbleTimeout)
				defer cancel()
				settings := &destinations.Config{RoomLogs: []destinations.RoomLog{{Match: "#", MaxEntryBytes: modelEntryLimit}}}
				settings.Limits.PerConnection.MessagesPerSecond = []int{0, 8}[seed%2]
				r := &streamRun{t: t, ctx: ctx, random: rand.New(rand.NewPCG(seed, 4))}
				r.node = bubble.Start(t, server.Config{Settings: settings})
				r.secret = []string{"", "", secret}[seed%3]
				r.run()
			})
		})
	}
}

func (r *streamRun) run() {
	members := []routedLog{r.enter(), r.enter()}
	if r.secret == "" {
	}
	for _, m := range members {
		r.startWriting(m)
		r.startFollowing(m)
		if r.random.IntN(2) == 0 {
			r.later(m.router.Cut)
		}
	}
	r.writers.Wait()
	r.confirm(must(members[0].AppendEntry(r.ctx, lastEntry)))
	r.readers.Wait()
	slices.Sort(r.confirmed)
	for _, view := range r.views {
		if !slices.Equal(view, r.views[0]) || !slices.Equal(slices.Sorted(slices.Values(view)), r.confirmed) {
			r.t.Fatalf("confirmed %v, but followers got %v and %v", r.confirmed, r.views[0], view)
		}
	}
	last := map[uint64]uint64{}
	for _, id := range r.views[0] {
		writer, number, _ := roomwire.ParseEntryID(id)
		if number <= last[writer] {
			r.t.Fatalf("%s follows number %d", id, last[writer])
		}
		last[writer] = number
	}
}

func (r *streamRun) enter() routedLog {
	link := testbed.Shape{Delay: time.Duration(r.random.IntN(300)) * time.Millisecond, Rate: r.random.IntN(3) * 20_000}
	return joinRouted(r.t, r.node, link, host.JoinOptions{Secret: r.secret})
}

// later runs a step at some time in the next second.
func (r *streamRun) later(step func()) {
	delay := time.Duration(r.random.Int64N(int64(time.Second)))
	r.writers.Go(func() {
		time.Sleep(delay)
		step()
	})
}

func (r *streamRun) confirm(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.confirmed = append(r.confirmed, id)
}

func (r *streamRun) addView(ids []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.views = append(r.views, ids)
}

func (r *streamRun) startWriting(m routedLog) {
	for range 16 {
		size := 1 + r.random.IntN(50)
		if r.random.IntN(6) == 0 { // it takes another lane, in both directions
			size = modelEntryLimit + r.random.IntN(2)
		}
		r.later(func() {
			id, err := m.AppendEntry(r.ctx, strings.Repeat("x", size))
			if size <= modelEntryLimit && err == nil {
				r.confirm(id)
			} else if size <= modelEntryLimit || !errors.Is(err, &host.Error{Code: host.Refused, Reason: "entry-too-big"}) {
				r.t.Errorf("an append of %d bytes returned %v", size, err)
			}
		})
	}
}

// startFollowing reads up to lastEntry, with a new reader after some entries.
func (r *streamRun) startFollowing(m routedLog) {
	perReader := 5 + r.random.IntN(40)
	r.readers.Go(func() {
		var ids []string
		defer func() { r.addView(ids) }()
		for position := ""; r.ctx.Err() == nil; {
			for item, err := range m.Read(r.ctx, host.RoomLogReadOptions{After: position}) {
				if must(item, err).Type == host.LogCurrent {
					continue
				}
				position = item.Position
				ids = append(ids, item.ID)
				if item.Text() == lastEntry {
					return
				}
				if len(ids)%perReader == 0 {
					break
				}
			}
		}
	})
}
