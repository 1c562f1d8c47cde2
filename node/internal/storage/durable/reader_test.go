package durable

import (
	"bytes"
	"context"
	"math"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn/natstest"
)

// openPaging opens an owner whose queues keep 1 MiB in memory.
func (s *site) openPaging() owner {
	ctx, cancel := context.WithTimeout(s.t.Context(), timeouts.Long)
	defer cancel()
	store, err := Open(ctx, s.js, &broker.Memory{Budget: budget.New(64 << 20)}, s.Options)
	check(s.t, err)
	s.t.Cleanup(store.Abort)
	return owner{store, s.t}
}

// pagedBodies exceed a queue's window and the journal's cache. Some need several chunks.
func pagedBodies() (bodies []string) {
	for n := range 60 {
		bodies = append(bodies, strconv.Itoa(n)+strings.Repeat(".", []int{10, 100 << 10, 1200 << 10}[n%3]/2))
	}
	return append(bodies, strings.Repeat("large", 500<<10))
}

func (o owner) sendEach(queue string, bodies []string) {
	for _, body := range bodies {
		check(o.t, o.send(queue, body))
	}
}

// browse reads a queue, and returns how many of its messages it found, all as expected.
func (o owner) browse(queue string, want []string) (found int, err error) {
	q, err := o.memory.Queue(o.queue(queue))
	check(o.t, err)
	err = q.BrowsePages(nil, 10, func(page []*broker.Message) error {
		for _, m := range page {
			if string(m.Body) != want[found] {
				o.t.Errorf("message %d is %.20q", found, m.Body)
			}
			found++
		}
		return nil
	})
	return found, err
}

// A detour sends the reads of an open store to another connection.
type detour struct {
	jetstream.JetStream
	to    atomic.Pointer[jetstream.JetStream]
	times atomic.Int64
}

func (s *site) detour() *detour {
	d := &detour{JetStream: s.js}
	s.js = d
	return d
}

func (d *detour) set(to jetstream.JetStream, times int64) {
	d.to.Store(&to)
	d.times.Store(times)
}

func (d *detour) next() jetstream.JetStream {
	if d.times.Add(-1) >= 0 {
		return *d.to.Load()
	}
	return d.JetStream
}

func (d *detour) Conn() *nats.Conn { return d.next().Conn() }

func (d *detour) Stream(ctx context.Context, name string) (jetstream.Stream, error) {
	return d.next().Stream(ctx, name)
}

func TestFailedReadIsRepeated(t *testing.T) {
	s, bodies := newSite(t, natstest.Single(t)), pagedBodies()
	d := s.detour()
	o := s.openPaging()
	o.sendEach("q", bodies)
	d.set(natstest.Single(t).Connect("test").JetStream, 5) // it does not have the stream
	if found, err := o.browse("q", bodies); err != nil || found != len(bodies) || d.times.Load() > 0 {
		t.Errorf("found %d of %d messages, with %d failures to go: %v", found, len(bodies), d.times.Load(), err)
	}
}

func TestBacklogIsReadOnAClusterThatLostAMember(t *testing.T) {
	tier.Integration(t)
	servers, bodies := natstest.Cluster(t), pagedBodies()
	s := newSite(t, servers[0])
	s.openPaging().sendEach("q", bodies)
	servers[0].Stop()
	s.js, s.Dir = servers[1].Connect("test").JetStream, t.TempDir()
	if found, err := s.openPaging().browse("q", bodies); err != nil || found != len(bodies) {
		t.Errorf("found %d of %d messages: %v", found, len(bodies), err)
	}
}

func TestReadThatFindsDamageStopsTheStore(t *testing.T) {
	s, bodies := newSite(t, natstest.Single(t)), pagedBodies()
	d := s.detour()
	o := s.openPaging()
	o.sendEach("q", bodies)
	s.server.Stop() // which empties its caches
	paths, _ := s.blocks()
	for _, path := range paths {
		content, err := os.ReadFile(path)
		check(t, err)
		check(t, os.WriteFile(path, bytes.Replace(content, []byte("40...."), []byte("41...."), 1), 0o600))
	}
	s.server.Start()
	d.set(s.server.Connect("test").JetStream, math.MaxInt64)
	found, err := o.browse("q", bodies)
	if fails(t, err, ErrDamaged); found > 40 {
		t.Errorf("found %d messages", found)
	}
	fails(t, o.Err(), ErrDamaged)
}

func TestReadOfWhatALaterOwnerTrimmedIsNoDamage(t *testing.T) {
	s, bodies := newSite(t, natstest.Single(t)), pagedBodies()
	old := s.openPaging()
	old.sendEach("q", bodies)
	next := s.openPaging()
	next.purge("q", 0)
	for next.Stats().LogBytes > compactionSlack {
		next.sendEach("other", []string{"traffic"})
	}
	next.sendEach("other", []string{"until", "the trim is done"})
	_, err := old.browse("q", bodies)
	fails(t, err, ErrLost)
}
