package feed

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
)

// An item is what a source publishes, and its reader must get.
type item struct {
	number, follows, position uint64
	head                      string
	size                      int
}

var zeros = make([]byte, 1<<20)

func (i item) encode() *Item { return NewItem([]byte(i.head), zeros[:i.size]) }

// A service has a running feeder, and the memory for its packets in sessions.
type service struct {
	*Feeder
	client *client

	mu       sync.Mutex
	sources  []*source
	noMemory bool
	refusals int
	reserved atomic.Int64
	posted   atomic.Int64 // packets whose outcome the source has not heard
}

func (c *client) startService(changes ...func(*Options)) *service {
	s := &service{client: c}
	o := Options{Locked: s.do, Hub: c.hub, Connections: &c.connections}
	for _, change := range changes {
		change(&o)
	}
	s.Feeder = NewFeeder(o)
	done := make(chan struct{})
	go s.Run(done)
	c.t.Cleanup(func() {
		defer close(done)
		s.closeAndExpectNothingLeft()
	})
	return s
}

func (s *service) do(action func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	action()
}

func (s *service) closeAndExpectNothingLeft() {
	t, c := s.client.t, s.client
	for _, src := range s.sources {
		s.do(src.feed.Close)
	}
	for _, l := range c.lines() {
		l.stall(false)
	}
	pass(time.Minute)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reserved.Load() != 0 || s.posted.Load() != 0 {
		t.Errorf("%d bytes are still reserved, and %d packets have no outcome", s.reserved.Load(), s.posted.Load())
	}
	if len(s.due)+len(s.starved)+len(s.watched) > 0 {
		t.Errorf("%d feeds are still due, %d starved, %d watched", len(s.due), len(s.starved), len(s.watched))
	}
	for _, src := range s.sources {
		f := src.feed
		if shared := f.connection; shared.feeds == 0 && shared.BytesInFlight() != 0 || slices.Contains(shared.waiting, f) {
			t.Errorf("closed feeds have %d bytes in the shared window, or wait for it", shared.BytesInFlight())
		}
		for _, number := range src.numbers {
			if src.hubKnows(number) {
				t.Errorf("the hub still has a key of a closed feed")
			}
		}
	}
}

// A source is a queue of items. The service's lock guards it.
type source struct {
	ItemWriter
	*reader
	service *service
	feed    *Feed
	mode    string

	lazy      bool
	window    int
	published []item
	sent      int // of those
	unsent    int // bytes
	arrived   int // items, as the feed has reported
	lost      bool
	numbers   []uint64 // that the feed has had on the socket
}

// open begins a feed. Its welcome is not yet sent.
func (s *service) open(mode string) *source {
	src := &source{service: s, mode: mode, window: 1 << 20, reader: &reader{client: s.client, coming: item{number: 1}}}
	s.do(func() {
		src.feed = s.Open(src, s.client.runtime, mode)
		s.sources = append(s.sources, src)
	})
	return src
}

// welcomed returns an idle feed whose client has the welcome.
func (s *service) welcomed(mode string) *source {
	src := s.open(mode)
	pass(time.Second)
	src.expectPaths("session")
	return src
}

// do runs an action with the service's lock, and waits for the rounds that follow at once.
func (s *source) do(action func()) {
	s.service.do(action)
	synctest.Wait()
}

func (s *source) add(i item) {
	s.published = append(s.published, i)
	s.unsent += i.encode().Size()
	s.feed.Schedule()
}

func (s *source) addSized(size int) { s.add(item{number: uint64(len(s.published) + 1), size: size}) }

// publish adds items of these sizes, with a round after each.
func (s *source) publish(sizes ...int) {
	for _, size := range sizes {
		s.do(func() { s.addSized(size) })
	}
}

// flood adds a backlog.
func (s *source) flood(count, size int) {
	s.do(func() {
		for range count {
			s.addSized(size)
		}
	})
}

// expectComplete checks that the client has each item once and in order, and that the source knows it.
func (s *source) expectComplete() {
	s.client.t.Helper()
	s.service.mu.Lock()
	defer s.service.mu.Unlock()
	if got := s.received(); !slices.Equal(got, s.published) || s.arrived != len(got) || len(s.feed.InFlight()) > 0 {
		s.client.t.Errorf("of %d items, the client has %d and %d are reported; equal: %v; %d packets are in flight",
			len(s.published), len(got), s.arrived, slices.Equal(got, s.published), len(s.feed.InFlight()))
	}
}

// hubKnows reports whether the hub passes on a report with this feed number. The caller holds the service's lock.
func (s *source) hubKnows(number uint64) bool {
	reported := &s.feed.socket.reported
	defer reported.Store(reported.Swap(0))
	err := s.client.hub.Report(s.client.runtime.String(), feedwire.Header{Feed: number}.Append(nil))
	return err == nil && reported.Load() != 0
}

func (s *source) Waiting() bool { return s.sent < len(s.published) }

func (s *source) Backlog() Backlog {
	b := Backlog{Bytes: s.unsent, Window: s.window}
	if s.Waiting() {
		b.First = s.published[s.sent].encode().Size()
	}
	return b
}

func (s *source) Welcome(number uint64, key []byte) []byte {
	if number != 0 {
		s.numbers = append(s.numbers, number)
		s.client.do(func() { s.client.readers[number] = s.reader })
	}
	return s.ItemWriter.Welcome(number, key)
}

func (s *source) Fill(p *Packet, limit Limit) bool {
	end, size := s.sent, 0
	for ; end < len(s.published) && limit.Admits(size, s.published[end].encode().Size()); end++ {
		size += s.published[end].encode().Size()
	}
	if p.Path == OverSocket && size > 72<<10 {
		s.client.t.Errorf("a packet on the socket has %d bytes", size)
	}
	if !s.feed.Admit(p, size) {
		return false
	}
	for _, i := range s.published[s.sent:end] {
		s.WriteAt(p, i.encode(), i.number, i.follows, i.position)
	}
	p.Content, p.Lazy = end-s.sent, s.lazy
	s.sent = end
	s.unsent -= size
	return true
}

func (s *source) Reserve(size int) bool {
	if s.service.noMemory {
		s.service.refusals++
		return false
	}
	s.service.reserved.Add(int64(size))
	return true
}

func (s *source) Release(size int) { s.service.reserved.Add(-int64(size)) }

func (s *source) Post(p *Packet, _ bool) {
	s.service.posted.Add(1)
	s.client.post(s.reader, p)
}

func (s *source) Arrived(p *Packet, _ bool) {
	s.client.do(func() {
		if p.Index >= s.reached || s.feed.closed {
			s.client.t.Errorf("the packet %d is said to have arrived; the client has %d, and the feed is closed: %v",
				p.Index, s.reached, s.feed.closed)
		}
	})
	count, _ := p.Content.(int)
	s.arrived += count
}

func (s *source) Finished(_ *Packet, err error) {
	s.service.posted.Add(-1)
	if err != nil {
		s.lost = true
		s.feed.Close()
	}
}

// end closes the feed with a last item, in place of those that are unsent.
func (s *source) end() {
	s.feed.FallBack()
	s.feed.Close()
	var p Packet
	notice := item{number: 1 << 40, head: "end"}
	s.Write(&p, notice.encode(), notice.number, 0)
	s.published = append(s.published[:s.sent], notice)
	s.feed.End(p.AppendTo(nil))
}
