package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn/natstest"
	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/node/internal/engine/enginetest"
	"github.com/hyroute/hyroute/runtime/address"
)

var name = address.MustParse("hyperty://a.example/x")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var eventually = testbed.Eventually

// join returns a member whose mesh is not started.
func join(t *testing.T, s *natstest.Server, domain string) *Member {
	t.Helper()
	m, err := Join(t.Context(), Config{Conn: s.Connect(domain), Entries: enginetest.Limit, Timeout: time.Hour})
	must(t, err)
	t.Cleanup(m.Close)
	return m
}

// connected returns one member on each server, in a new domain.
func connected(t *testing.T, servers []*natstest.Server) (members []*Member) {
	domain := strings.ToLower(rand.Text())
	var starting sync.WaitGroup
	for _, s := range servers {
		m := join(t, s, domain)
		members = append(members, m)
		starting.Go(func() {
			if err := m.mesh.Start(); err != nil {
				t.Error(err)
			}
		})
	}
	starting.Wait()
	for _, m := range members {
		eventually(t, "all members are known", func() bool { return m.Stats().Nodes == len(members) })
	}
	return members
}

// readingElsewhere reads at another node than it writes.
type readingElsewhere struct {
	*Member
	reader *Member
}

func (e readingElsewhere) Read(url address.Address) (engine.Entry, error) { return e.reader.Read(url) }
func (e readingElsewhere) Find(by engine.Query) ([]engine.Entry, error)   { return e.reader.Find(by) }

func conform(t *testing.T, servers ...*natstest.Server) {
	enginetest.Test(t, func(t *testing.T) engine.Engine {
		members := connected(t, servers)
		return readingElsewhere{members[0], members[1]}
	})
	t.Run("a contested name has one owner", func(t *testing.T) {
		members := connected(t, servers)
		for round := range 20 {
			url := address.MustParse(fmt.Sprint(name, "-", round))
			var owners atomic.Int32
			var group sync.WaitGroup
			for i, m := range members {
				group.Go(func() {
					if err := claim(m, url, i); err == nil {
						owners.Add(1)
					} else if err != errTaken {
						t.Error(err)
					}
				})
			}
			if group.Wait(); owners.Load() != 1 {
				t.Fatalf("%s has %d owners", url, owners.Load())
			}
		}
	})
}

var errTaken = errors.New("taken")

func claim(m *Member, url address.Address, runtime int) error {
	return m.Change(url, func(current *engine.Entry) (*engine.Entry, error) {
		if current != nil {
			return nil, errTaken
		}
		return &engine.Entry{URL: url, Runtime: address.MustParse(fmt.Sprint("runtime://a.example/r", runtime))}, nil
	})
}

func remove(*engine.Entry) (*engine.Entry, error) { return nil, nil }

func TestEngineOnOneServer(t *testing.T) {
	t.Parallel()
	s := natstest.Single(t)
	conform(t, s, s)
}

func TestEngineOnThreeServers(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	conform(t, natstest.Cluster(t)...)
}

func TestChangesArriveWithoutTheMesh(t *testing.T) {
	s := natstest.Single(t)
	a, b := join(t, s, "a"), join(t, s, "a")
	must(t, claim(a, name, 1))
	if err := claim(b, name, 2); err != errTaken {
		t.Fatalf("a node with a stale copy got %v", err)
	}
	must(t, a.Change(name, remove))
	eventually(t, "the entry is gone", func() bool { return b.replica.entry(name) == nil })
}

func TestPurgedTombstones(t *testing.T) {
	m := join(t, natstest.Single(t), "a")
	must(t, claim(m, name, 1))
	away := &follower{bucket: m.bucket, replica: newReplica(), mesh: m.mesh}
	must(t, away.load(t.Context()))
	if away.replica.entry(name) == nil {
		t.Fatal("the entry was not loaded")
	}
	must(t, m.Change(name, remove))
	purger := &follower{bucket: m.bucket, replica: newReplica(), mesh: m.mesh}
	must(t, purger.load(t.Context()))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := purger.purge(ended, time.Now().Add(time.Hour)); err == nil {
		t.Fatal("the first purge was to fail")
	}
	must(t, purger.purge(t.Context(), time.Now().Add(time.Hour)))
	if left, err := m.bucket.after(t.Context(), 0); err != nil || left.revision != 0 {
		t.Fatalf("the bucket still has %s, %v", left.data, err)
	}
	must(t, away.poll(t.Context(), time.Now().Add(tombstoneLifetime)))
	if away.replica.entry(name) != nil {
		t.Error("a node that missed the tombstone keeps the entry")
	}
	must(t, claim(m, name, 2)) // m still expects the tombstone's revision
}

func TestSlowRegistrationIsNotReportedAsUnknown(t *testing.T) {
	s := natstest.Single(t)
	members := connected(t, []*natstest.Server{s, s})
	reads := func(want error) {
		eventually(t, "the read gives that error", func() bool {
			_, err := members[1].Read(name)
			return err == want
		})
	}
	must(t, members[0].Change(name, func(*engine.Entry) (*engine.Entry, error) {
		reads(errPending)
		return nil, nil
	}))
	reads(engine.ErrNotFound)
}

func TestNewerFormatStopsTheStart(t *testing.T) {
	s := natstest.Single(t)
	_, err := join(t, s, "a").bucket.swap(t.Context(), name, 0, []byte(`{"format":2}`))
	must(t, err)
	if _, err := Join(t.Context(), Config{Conn: s.Connect("a")}); err == nil || !strings.Contains(err.Error(), "format 2") {
		t.Errorf("got %v", err)
	}
}
