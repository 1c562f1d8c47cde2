package session

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/internal/random"
)

const (
	starRate   = 125    // bytes per ms
	starDelay  = 25     // ms each way
	starBuffer = 16_000 // bytes at which the sender's socket blocks
)

// A steadySender posts its next message whenever one is delivered.
type steadySender struct {
	peer     int // from 1
	lane     string
	size     int
	ahead    int  // further messages that it keeps posted
	newLanes bool // each message has a new lane
	pause    uint64

	sent     int // payload bytes that have left
	postedAt uint64
	slowest  uint64 // the longest time to a delivery, if ahead is 0
}

// A star is table 0 with one slow uplink to all other tables. It runs in steps of 1 ms.
type star struct {
	t       *testing.T
	now     uint64
	tables  []*Table
	mail    map[uint64][]func() // by time
	senders []*steadySender     // by message, from 1
	queued  int                 // bytes that wait for the uplink
	blocks  bool                // the socket reports that it is blocked; otherwise only the paths' limits apply
}

func newStar(t *testing.T, peers int, link string) *star {
	s := &star{t: t, mail: map[uint64][]func(){}, blocks: link == "socket"}
	for i := range uint64(peers + 1) {
		url := address.MustParse(fmt.Sprint("runtime://d/r", i))
		table := New(url, 1_700_000_000_000, random.New(i+1), DefaultNumbers())
		table.RelayOpened(relayStub)
		s.tables = append(s.tables, table)
		if i > 0 {
			table.HandleNamed(relayStub, 1, s.tables[0].self)
			s.tables[0].HandleNamed(relayStub, i, url)
		}
	}
	if link == "channel" {
		s.tables[0].ChannelOpened(s.tables[1].self, relayStub, channelStub)
		s.tables[1].ChannelOpened(s.tables[0].self, relayStub, channelStub)
	}
	s.run(2000)
	return s
}

func (s *star) after(ms uint64, do func()) { s.mail[s.now+ms] = append(s.mail[s.now+ms], do) }

func (s *star) start(x *steadySender) {
	for range 1 + x.ahead {
		s.after(1, func() { s.post(x) })
	}
}

func (s *star) post(x *steadySender) {
	s.senders = append(s.senders, x)
	x.postedAt = s.now
	if x.newLanes {
		x.lane = fmt.Sprint("new", len(s.senders))
	}
	to := s.tables[x.peer].self
	m := Message{Msg: uint64(len(s.senders)), From: s.tables[0].self, To: to, Size: x.size, Deadline: 600_000}
	why := s.tables[0].Post(to, Key{Relay | Direct, x.lane}, relayStub, m)
	if why != "" {
		s.t.Fatal(why)
	}
}

func (s *star) run(ms int) {
	for range ms {
		s.now++
		s.queued = max(s.queued-starRate, 0)
		for _, table := range s.tables {
			table.Advance(s.now)
		}
		if full := s.queued > starBuffer; s.blocks && full != s.tables[0].relays.all[0].blocked {
			s.tables[0].Blocked(relayStub, full)
		}
		for _, do := range s.mail[s.now] {
			do()
		}
		delete(s.mail, s.now)
		for i, table := range s.tables {
			table.Flush()
			for _, a := range table.Actions() {
				s.carryOut(i, a)
			}
		}
	}
}

func (s *star) carryOut(at int, a Action) {
	switch a := a.(type) {
	case *Transmit:
		s.transmit(at, *a)
	case *Arrived:
		s.tables[at].Taken(a.Receipt)
	case *Settled:
		x := s.senders[a.Msg-1]
		x.slowest = max(x.slowest, s.now-x.postedAt)
		s.after(1+x.pause, func() { s.post(x) })
	}
}

func (s *star) transmit(from int, a Transmit) {
	head := slices.Clone(a.Head)
	size := a.Pad
	for _, part := range a.Parts {
		size += part.Length
		s.senders[part.Msg-1].sent += part.Length
	}
	to, handle := 1-from, uint64(0)
	if a.Stub == relayStub {
		url := s.tables[from].relays.all[0].named[a.Handle]
		to = slices.IndexFunc(s.tables, func(table *Table) bool { return table.self == url })
		handle = uint64(max(from, 1))
	}
	delay := starDelay
	if from == 0 {
		s.queued += len(head) + size
		delay += s.queued / starRate
	}
	s.after(uint64(delay), func() { s.tables[to].FrameReceived(a.Stub, handle, 1, head, size) })
}

// A crowd is a number of like senders.
type crowd struct {
	count int
	steadySender
}

// onEachLink starts a crowd in lanes and to peers, with each limit that can hold it back, and then calls check.
func (c crowd) onEachLink(t *testing.T, check func(*testing.T, *star, []*steadySender)) {
	for _, x := range []struct {
		link  string
		peers int
	}{{"relay", 1}, {"channel", 1}, {"socket", 1}, {"socket", 3}, {"socket", c.count + 1}} {
		t.Run(fmt.Sprintf("%d of %d bytes by %s to %d peers", c.count, c.size, x.link, x.peers), func(t *testing.T) {
			s := newStar(t, x.peers, x.link)
			var all []*steadySender
			for i := range c.count {
				sender := c.steadySender
				sender.peer = 1 + (i+1)%x.peers
				sender.lane = fmt.Sprint("lane", i)
				all = append(all, &sender)
				s.start(&sender)
			}
			s.run(5000)
			check(t, s, all)
		})
	}
}

func TestEachBacklogGetsHalfOfAnEqualShare(t *testing.T) {
	tier.Integration(t)
	for _, c := range []crowd{
		{8, steadySender{size: 8000}},
		{24, steadySender{size: 2000}},
		{100, steadySender{size: 700}},
		{250, steadySender{size: 500}},
		{60, steadySender{size: 700, newLanes: true}},
		{12, steadySender{size: 5000, newLanes: true}},
		{8, steadySender{size: 100_000, ahead: 1}},
	} {
		c.onEachLink(t, func(t *testing.T, s *star, all []*steadySender) {
			large := &steadySender{peer: 1, lane: "large", size: 3_000_000}
			s.start(large)
			all = append(all, large)
			for _, x := range all {
				x.sent = 0
			}
			s.run(20_000)
			total := 0
			for _, x := range all {
				total += x.sent
			}
			if total < 20_000*starRate/2 {
				t.Fatalf("the link carried only %d bytes", total)
			}
			for _, x := range all {
				if share := total / len(all); x.sent < share/2 {
					t.Fatalf("%s sent %d bytes, and an equal share is %d", x.lane, x.sent, share)
				}
			}
		})
	}
}

func TestAQuietLanePassesSteadySenders(t *testing.T) {
	for _, c := range []crowd{{40, steadySender{size: 8000}}, {40, steadySender{size: 100_000, ahead: 1}}} {
		c.onEachLink(t, func(t *testing.T, s *star, _ []*steadySender) {
			chat := &steadySender{peer: 1, size: 800, pause: 20}
			s.start(chat)
			s.run(20_000)
			if chat.sent < 20*chat.size || chat.slowest > 800 {
				t.Errorf("%d messages left, and one took %d ms", chat.sent/chat.size, chat.slowest)
			}
		})
	}
}

func TestManyLanesRepeatLittleAfterAStall(t *testing.T) {
	s := newStar(t, 1, "channel")
	s.start(&steadySender{peer: 1, size: 3_000_000})
	for i := range 50 {
		s.start(&steadySender{peer: 1, lane: fmt.Sprint("lane", i), size: 700})
	}
	s.run(5000)
	s.queued += 2000 * starRate
	s.run(4000)
	if s.queued > 600_000 {
		t.Errorf("%d bytes wait for the link", s.queued)
	}
}
