package rooms

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/internal/fanout"
	"github.com/hyroute/hyroute/node/internal/feed"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// A modelSocket is a connection that delivers in order until it ends.
type modelSocket struct {
	envelopes [][]byte
	refuses   bool
}

func (s *modelSocket) Write(_ uint64, envelope []byte) bool {
	if !s.refuses {
		s.envelopes = append(s.envelopes, slices.Clone(envelope))
	}
	return !s.refuses
}

// A feedModel is one member's feed, with a socket that fails, a session that does not, and the member's client.
type feedModel struct {
	t                *testing.T
	service          *Service
	sender, receiver *member
	socket           *modelSocket
	gauge            pacing.Gauge
	session          []*feed.Packet
	cipher           *feedwire.Cipher
	feedNumber       uint64
	replacedFeeds    []uint64        // the numbers that the feed had with its earlier keys
	written          map[uint64]bool // the indexes of the packets for the socket

	next       uint64 // the index that the client expects
	received   uint64 // the last batch that it has
	unreported []byte // the header of the last packet from the socket
	bySocket   int
}

func newFeedModel(t *testing.T) *feedModel {
	m := &feedModel{t: t, socket: &modelSocket{}, next: 1, written: map[uint64]bool{}}
	hub, err := fanout.New(m, nil)
	testbed.Check(t, err)
	r := newBareRoom(hub)
	m.service = r.service
	m.sender, _ = addWelcomed(r, "")
	receiver, welcome := addWelcomed(r, feedwire.Encrypted)
	m.receiver = receiver
	records, err := roomwire.ReadRecords(welcome.AppendTo(nil))
	testbed.Check(t, err)
	m.takeKey(records[0].Event)
	m.replacedFeeds = nil
	m.receiver.listComplete = true
	return m
}

func (m *feedModel) Locate(address.Address) fanout.Target { return fanout.Target{Socket: m.socket} }
func (m *feedModel) Stamped(uint64) fanout.Socket         { return nil }

func (m *feedModel) Gauge(address.Address) (*pacing.Gauge, bool) { return &m.gauge, true }

func (m *feedModel) publish(size int) {
	seq := m.sender.sent.last + 1
	value := binary.AppendUvarint(make([]byte, size), seq)
	batch := roomwire.Batch{Seq: seq, View: m.receiver.number, Body: roomwire.AppendMessage(nil, message.Bytes, value)}
	err := m.sender.room.publish(m.sender, &batch)
	if err != errBusy {
		testbed.Check(m.t, err)
	}
}

func (m *feedModel) round() {
	m.service.feeder.Settle()
	due := m.service.feeder.Collect()
	m.session = append(m.session, due.Session...)
	for _, p := range due.Socket {
		if m.written[p.Index] {
			m.t.Fatalf("the nonce %d is used twice", p.Index)
		}
		m.written[p.Index] = true
	}
	m.service.options.Feeds.Send(due.Socket)
}

// apply does what a client does with a packet, and reports whether it was the next one.
func (m *feedModel) apply(index uint64, records []roomwire.Record) bool {
	if index != m.next {
		return false
	}
	m.next++
	for _, record := range records {
		if record.Event != nil {
			m.takeKey(record.Event)
			continue
		}
		m.received++
		if record.Batch.Seq != m.received {
			m.t.Fatalf("got the batch %d, want %d", record.Batch.Seq, m.received)
		}
	}
	return true
}

func (m *feedModel) readSocket() {
	if len(m.socket.envelopes) == 0 {
		return
	}
	envelope := m.socket.envelopes[0]
	m.socket.envelopes = m.socket.envelopes[1:]
	header, data, err := m.cipher.Open(envelope)
	if slices.Contains(m.replacedFeeds, header.Feed) {
		return
	}
	testbed.Check(m.t, err)
	if len(data) > pacing.LongestMessage {
		m.t.Fatalf("a packet on the socket has %d bytes", len(data))
	}
	records, err := roomwire.ReadRecords(data)
	testbed.Check(m.t, err)
	applied := m.apply(header.Index, records)
	if !applied {
		return
	}
	m.bySocket++
	m.unreported = header.Append(nil)
	if header.Prompt {
		m.report()
	}
}

func (m *feedModel) report() {
	if m.unreported != nil {
		testbed.Check(m.t, m.service.options.Feeds.Report(m.receiver.runtime.String(), m.unreported))
		m.unreported = nil
	}
}

// readSession takes the oldest packet of one lane. Lanes pass each other.
func (m *feedModel) readSession(lane feed.Path) {
	i := slices.IndexFunc(m.session, func(p *feed.Packet) bool { return p.Path == lane })
	if i < 0 {
		return
	}
	p := m.session[i]
	m.session = slices.Delete(m.session, i, i+1)
	if p.Feed() == m.receiver.feed.out {
		feed, err := roomwire.ReadFeed(p.AppendTo(roomwire.StartFeed(1, p.Index)))
		testbed.Check(m.t, err)
		if feed.Index > m.next {
			m.t.Fatalf("the session skips from the packet %d to %d", m.next, feed.Index)
		}
		m.apply(feed.Index, feed.Records)
	}
	p.Finish(nil)
}

func (m *feedModel) step(random *rand.Rand) {
	f := &m.receiver.feed
	switch n := random.IntN(1000); {
	case n < 200:
		m.publish([]int{10, 10, 10, 10, 2000, 50_000}[random.IntN(6)])
	case n < 205:
		m.publish(100_000)
	case n < 500:
		m.round()
	case n < 750:
		m.readSocket()
	case n < 915:
		m.readSession(feed.OverSession + feed.Path(n%2))
	case n < 925:
		f.out.CatchUp()
	case n < 930:
		rate := pacing.SlowestRate << random.IntN(10)
		m.gauge.Store(pacing.Progress{Rate: rate, Limit: rate / 2})
	case n < 950:
		m.report()
	case n < 953:
		m.ageKey()
	case n < 965:
		m.awaitReview()
	case n < 970:
		m.socket.refuses = true
	case n < 985:
		m.socket.refuses = false
		f.out.Resume()
		f.out.Follow(feedwire.Encrypted)
	case n < 988: // a reconnect, of which the service hears only later
		m.socket = &modelSocket{}
		m.unreported = nil
	case n < 991: // a loss of which nobody is told
		m.socket.envelopes = nil
	case n < 992:
		f.out.Pause()
	case n < 994:
		f.out.Follow("")
	case n < 997:
		f.out.Hurry()
	default:
		f.probe()
	}
}

func (m *feedModel) drain() {
	m.receiver.feed.out.Resume()
	for i := 0; i < 10_000 && (!m.receiver.feed.idle() || len(m.session) > 0); i++ {
		m.round()
		m.readSocket()
		m.readSession(feed.OverBulkLane)
		m.readSession(feed.OverSession)
		m.report()
		m.awaitReview()
	}
}

// awaitReview lets time pass. The service's timers take its lock, so the model holds that at all other times.
func (m *feedModel) awaitReview() {
	m.service.mu.Unlock()
	time.Sleep(time.Second)
	synctest.Wait()
	m.service.mu.Lock()
}

func TestFeedDeliversOnceAndInOrderWhateverTheSocketLoses(t *testing.T) {
	tier.Integration(t)
	seeds := tier.Seeds(40)
	bySocket := 0
	for seed := range tier.EachSeed(seeds) {
		synctest.Test(t, func(t *testing.T) {
			m := newFeedModel(t)
			m.service.mu.Lock()
			defer m.service.mu.Unlock()
			random := rand.New(rand.NewPCG(seed, 0))
			for range 2000 {
				m.step(random)
			}
			m.drain()
			used := m.service.options.Budget.Used()
			sent := m.sender.sent.last
			if m.received != sent || !m.receiver.feed.idle() || used != 0 {
				t.Fatalf("seed %d: %d of %d batches arrived, and %d bytes are charged", seed, m.received, sent, used)
			}
			if left := m.receiver.feed.out.Connection().BytesInFlight(); left != 0 {
				t.Fatalf("seed %d: the shared window still counts %d bytes", seed, left)
			}
			bySocket += m.bySocket
		})
	}
	if bySocket < 20*seeds {
		t.Errorf("only %d packets took the socket", bySocket)
	}
}
