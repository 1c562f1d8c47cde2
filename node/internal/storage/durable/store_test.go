package durable

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/brokertest"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn/natstest"
	"github.com/hyroute/hyroute/runtime/address"
)

func check(t testing.TB, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func fails(t testing.TB, err, want error) {
	if t.Helper(); !errors.Is(err, want) {
		t.Fatalf("got error %v, want %v", err, want)
	}
}

// A site is a stream that owners open one after the other.
type site struct {
	t      testing.TB
	server *natstest.Server
	js     jetstream.JetStream
	Options
}

func newSite(t testing.TB, server *natstest.Server) *site {
	c := server.Connect("test")
	return &site{t, server, c.JetStream, Options{Stream: rand.Text(), Replicas: c.Replicas, Dir: t.TempDir()}}
}

func (s *site) restart(meanwhile func()) {
	s.server.Stop()
	meanwhile()
	s.server.Start()
	s.js = s.server.Connect("test").JetStream
}

// blocks returns NATS's files of the stream in order, and their total size.
func (s *site) blocks() (paths []string, size int64) {
	check(s.t, filepath.Walk(s.server.Config.Dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && strings.Contains(path, s.Stream) && filepath.Ext(path) == ".blk" {
			paths, size = append(paths, path), size+info.Size()
		}
		return nil
	}))
	return paths, size
}

type owner struct {
	*Store
	t testing.TB
}

func (s *site) tryOpen() (owner, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), timeouts.Long)
	defer cancel()
	store, err := Open(ctx, s.js, &broker.Memory{}, s.Options)
	if err == nil {
		s.t.Cleanup(store.Abort)
	}
	return owner{store, s.t}, err
}

func (s *site) open() owner {
	s.t.Helper()
	o, err := s.tryOpen()
	check(s.t, err)
	return o
}

func (o owner) queue(name string) address.Destination {
	d := address.Destination{Routing: address.Anycast, Name: name}
	settings := broker.Settings{Messages: 1 << 30, Bytes: 1 << 30}
	check(o.t, o.memory.Create(broker.Address{Destination: d, Settings: settings}))
	return d
}

func (o owner) send(queue string, bodies ...string) error {
	var all []*broker.Message
	for _, body := range bodies {
		all = append(all, &broker.Message{To: o.queue(queue), Body: []byte(body), QoS: 1})
	}
	return o.memory.SendAll(all)
}

func (o owner) purge(queue string, limit int) {
	_, err := o.memory.Purge(o.queue(queue), limit)
	check(o.t, errors.Join(err, o.memory.Sync()))
}

func (o owner) holds(queue string, want ...string) {
	o.t.Helper()
	got, _, err := o.memory.Peek(o.queue(queue), 0)
	check(o.t, err)
	if !slices.EqualFunc(got, want, func(m *broker.Message, body string) bool { return string(m.Body) == body }) {
		o.t.Fatalf("%s has %d messages that differ from the %d expected", queue, len(got), len(want))
	}
}

func conform(t *testing.T, server *natstest.Server) {
	brokertest.Run(t, func(t *testing.T) broker.Broker {
		s := newSite(t, server)
		o := s.open()
		t.Cleanup(func() { check(t, o.Close()) })
		return o.memory
	})
}

func TestOneServer(t *testing.T) {
	server := natstest.Single(t)
	t.Run("conformance", func(t *testing.T) { conform(t, server) })
	t.Run("fencing", func(t *testing.T) { fence(newSite(t, server)) })
}

func TestThreeReplicas(t *testing.T) {
	tier.Integration(t)
	servers := natstest.Cluster(t)
	t.Run("conformance", func(t *testing.T) { conform(t, servers[0]) })
	t.Run("fencing", func(t *testing.T) { fence(newSite(t, servers[0])) })
	t.Run("loss of the leader", func(t *testing.T) {
		s := newSite(t, servers[0])
		leader := s.open().log.stream.handle.CachedInfo().Cluster.Leader
		i := slices.IndexFunc(servers, func(s *natstest.Server) bool { return s.Config.Name == leader })
		s.js = servers[(i+1)%3].Connect("test").JetStream
		o, stopped := s.open(), make(chan struct{})
		go func() {
			servers[i].Stop()
			close(stopped)
		}()
		var sent []string
		for n := range 100 {
			if sent = append(sent, strconv.Itoa(n)); n == 90 {
				<-stopped
			}
			check(t, o.send("q", sent[n]))
		}
		s.open().holds("q", sent...)
	})
}

func fence(s *site) {
	s.Dir = "" // as on separate nodes
	old, paused := s.open(), "not confirmed"
	check(s.t, old.send("q", "1"))
	next := s.open()
	results := make(chan error, 100)
	for range cap(results) {
		m := &broker.Message{To: old.queue("q"), Body: []byte(paused)}
		old.memory.Commit(broker.Batch{Sends: []*broker.Message{m}}, func(err error) { results <- err })
	}
	for range cap(results) {
		fails(s.t, <-results, ErrLost)
	}
	<-old.Done()
	check(s.t, next.send("q", "2"))

	last := s.open() // and trims the takeover that next would find
	check(s.t, last.send("large", strings.Repeat("x", 5<<20)))
	for last.purge("large", 0); last.Stats().LogBytes > 1<<20; {
		check(s.t, last.send("other", ""))
	}
	check(s.t, last.send("q", "3"))
	fails(s.t, next.send("q", paused), ErrLost)
	s.open().holds("q", "1", "2", "3")
}

// unreliable stores each message, and then asks fault whether to report that.
type unreliable struct {
	jetstream.JetStream
	fault func(*nats.Msg) error
}

func (u unreliable) PublishMsg(ctx context.Context, m *nats.Msg, _ ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
	ack, err := u.JetStream.PublishMsg(ctx, m)
	if err == nil {
		err = u.fault(m)
	}
	return ack, err
}

func TestWriteWithLostAcknowledgementIsStoredOnce(t *testing.T) {
	s := newSite(t, natstest.Single(t))
	s.js = unreliable{s.js, func(*nats.Msg) error { return nats.ErrTimeout }}
	o, large := s.open(), strings.Repeat("x", 3<<19)
	check(t, o.send("q", "1", large))
	s.open().holds("q", "1", large)
}

func TestLargeTransactionIsAtomic(t *testing.T) {
	tier.Integration(t)
	s := newSite(t, natstest.Single(t))
	s.js = unreliable{s.js, func(m *nats.Msg) error {
		if bytes.Contains(m.Data, []byte("crash here")) {
			return nats.ErrConnectionClosed
		}
		return nil
	}}
	o, many := s.open(), slices.Repeat([]string{strings.Repeat("x", 1000)}, 3000)
	stored := append([]string{strings.Repeat("0123456789abcdef", 1<<20)}, many...)
	check(t, o.send("q", stored...))
	fails(t, o.send("q", slices.Concat(many, slices.Repeat([]string{strings.Repeat("crash here", 100)}, 6000))...),
		broker.ErrDoubt)
	check(t, s.open().send("q", "later"))
	s.open().holds("q", append(stored, "later")...)
}

func TestDiskUseFollowsTheBacklog(t *testing.T) {
	tier.Integration(t)
	s := newSite(t, natstest.Single(t))
	o := s.open()
	check(t, o.send("old", "stays"))
	for range 128 {
		check(t, o.send("q", strings.Repeat("x", 400<<10)))
		o.purge("q", 0)
	}
	check(t, o.Close())
	s.restart(func() {
		if _, size := s.blocks(); size > 20<<20 {
			t.Errorf("50 MiB of consumed messages left %d bytes", size)
		}
	})
	o = s.open()
	o.holds("old", "stays")
	o.holds("q")
}

func flipByte(path string) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	b[len(b)/2] ^= 1
	return os.WriteFile(path, b, 0o600)
}

func TestDamageFailsTheOpen(t *testing.T) {
	tier.Integration(t)
	for name, damage := range map[string]func(blocks []string) error{
		"first file deleted":  func(b []string) error { return os.Remove(b[0]) },
		"middle file deleted": func(b []string) error { return os.Remove(b[1]) },
		"last file deleted":   func(b []string) error { return os.Remove(b[2]) },
		"last file cut off":   func(b []string) error { return os.Truncate(b[2], 700<<10) },
		"bit in first file":   func(b []string) error { return flipByte(b[0]) },
		"bit in last file":    func(b []string) error { return flipByte(b[2]) },
		"stream deleted":      func(b []string) error { return os.RemoveAll(filepath.Join(b[0], "../..")) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, natstest.Single(t))
			o := s.open()
			for range 20 {
				check(t, o.send("q", strings.Repeat("x", 500<<10)))
			}
			o.Abort()
			blocks, _ := s.blocks()
			s.restart(func() { check(t, damage(blocks)) })
			for range 2 { // a failed start must not hide the damage from the next
				_, err := s.tryOpen()
				fails(t, err, ErrDamaged)
			}
		})
	}
}

func TestDeletedExternalStreamFailsTheOpen(t *testing.T) {
	s := newSite(t, natstest.Single(t))
	s.Dir = ""
	check(t, s.open().Close())
	check(t, s.js.DeleteStream(t.Context(), s.Stream))
	_, err := s.tryOpen()
	fails(t, err, ErrDamaged)
}

func TestNewerFormatIsLeftUntouched(t *testing.T) {
	s := newSite(t, natstest.Single(t))
	o := s.open()
	check(t, o.Close())
	ack, err := s.js.Publish(t.Context(), s.Stream, withChecksum([]byte{4: formatVersion + 1}))
	check(t, err)
	_, err = s.tryOpen()
	fails(t, err, ErrNewerFormat)
	if last, err := o.log.stream.last(t.Context()); last != ack.Sequence {
		t.Errorf("the stream went from %d to %d (%v)", ack.Sequence, last, err)
	}
}

type neverPurged struct{ jetstream.Stream }

func (neverPurged) Purge(context.Context, ...jetstream.StreamPurgeOpt) error { return nil }

type withoutPurges struct{ jetstream.JetStream }

func (w withoutPurges) CreateStream(ctx context.Context, c jetstream.StreamConfig) (jetstream.Stream, error) {
	s, err := w.JetStream.CreateStream(ctx, c)
	return neverPurged{s}, err
}

func TestStartFreesWhatACrashLeftUntrimmed(t *testing.T) {
	s := newSite(t, natstest.Single(t))
	s.js = withoutPurges{s.js}
	o := s.open()
	check(t, o.send("q", strings.Repeat("x", 12<<20)))
	for o.purge("q", 0); o.Stats().LogBytes > 1<<20; {
		check(t, o.send("other", ""))
	}
	check(t, o.Close())
	o = s.open()
	for range 2 { // the second write follows the trim
		check(t, o.send("q", "new"))
	}
	info, err := s.js.Stream(t.Context(), s.Stream)
	check(t, err)
	if size := info.CachedInfo().State.Bytes; size > 1<<20 {
		t.Errorf("the stream still has %d bytes", size)
	}
}
