package layer

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// web/src/layers/sequence.ts has the same values.
const (
	// SharedBytes is what the slowest link moves in a second. No more than this waits in a default lane, and
	// less on a slow uplink, where a session may get only one packet through in each round trip.
	SharedBytes = 8 << 10
	// smallBytes is the size up to which a message stays out of the other lanes, where it would wait longer.
	smallBytes  = 400
	uploadLanes = 8
	// slowUpload is the age from which the parts of an upload show that the link has a backlog.
	slowUpload = 250 * time.Millisecond
)

// Lanes counts what the sequences of a runtime have in flight. The zero value is ready to use.
type Lanes struct {
	mu    sync.Mutex // also guards the sequences; never held while a message is posted
	loads map[string]*load
}

// A load is what is in flight to one peer.
type load struct {
	peer      string
	unsent    int                  // bytes in the default lane that have yet to leave
	sequences [1 + uploadLanes]int // for each lane, the sequences that use it; lane 0 is the default
}

// A Sequence posts messages to one peer in order, and keeps large ones out of the default lane, where other rooms, logs
// and queues would wait behind them. It takes another lane once its earlier messages have left, which costs no round
// trip, and returns when all have settled. The zero value is ready to use.
type Sequence struct {
	load     *load // nil while nothing is in flight
	lane     int
	inFlight int
	unsent   int
	held     []sequenceMessage // the first one waits for unsent to be 0, or is being posted
	waiting  bool              // the former
}

type sequenceMessage struct {
	Outgoing
	post func(m Outgoing, settled func(error))
}

// Request is like Port.Request. The caller must call wait, and must not modify the body.
func (s *Sequence) Request(ctx context.Context, p Port, m Outgoing) (wait func() (*Incoming, error)) {
	posted := make(chan func() (*Incoming, error), 1)
	s.add(p, m, func(m Outgoing, settled func(error)) {
		response := p.Request(ctx, m)
		posted <- func() (*Incoming, error) {
			in, err := response()
			settled(err)
			return in, err
		}
	})
	return func() (*Incoming, error) {
		if len(posted) > 0 {
			return (<-posted)()
		}
		select {
		case response := <-posted:
			return response()
		case <-ctx.Done():
			go func() { _, _ = (<-posted)() }() // the sequence must learn the outcome
			return nil, WaitError(ctx, p)
		}
	}
}

// Send is like Port.Send, but must not be called on the loop. The body must not be modified before done is called.
func (s *Sequence) Send(p Port, m Outgoing, done func(error)) {
	s.add(p, m, func(m Outgoing, settled func(error)) {
		p.Send(m, func(err error) {
			settled(err)
			done(err)
		})
	})
}

func (s *Sequence) add(p Port, m Outgoing, post func(Outgoing, func(error))) {
	lanes := p.Lanes()
	lanes.mu.Lock()
	s.held = append(s.held, sequenceMessage{m, post})
	first := len(s.held) == 1
	lanes.mu.Unlock()
	if first {
		s.drain(p)
	}
}

// drain posts the held messages, until one needs another lane while earlier ones have yet to leave.
func (s *Sequence) drain(p Port) {
	limit := min(p.Progress().PacketSize()/2, SharedBytes)
	lanes := p.Lanes()
	lanes.mu.Lock()
	defer lanes.mu.Unlock()
	for len(s.held) > 0 {
		m := s.held[0]
		assigned := s.assignLane(lanes, &m.Outgoing, limit)
		s.waiting = !assigned
		if s.waiting {
			return
		}
		settled := s.track(p, &m.Outgoing)
		lanes.mu.Unlock()
		m.post(m.Outgoing, settled)
		lanes.mu.Lock()
		s.held[0] = sequenceMessage{}
		s.held = s.held[1:] // moving the others up would cost the square of a backlog
	}
}

// assignLane sets the message's lane, and moves the sequence to another one if need be. It reports false if the message
// must first wait for earlier ones to leave. limit bounds the bytes that wait in the default lane.
func (s *Sequence) assignLane(lanes *Lanes, m *Outgoing, limit int) bool {
	if s.load == nil {
		s.load = lanes.enter(m.To)
	}
	size := len(m.Body)
	fits := s.load.unsent+size <= limit || size <= smallBytes && s.unsent == 0
	if s.lane == 0 && !fits {
		if s.unsent > 0 {
			return false
		}
		others := s.load.sequences[1:]
		s.lane = 1 + slices.Index(others, slices.Min(others))
		s.load.sequences[0]--
		s.load.sequences[s.lane]++
	}
	if s.lane > 0 {
		m.Lane = "hyroute.upload-" + strconv.Itoa(s.lane)
	}
	return true
}

// track counts a message that is about to be posted. The caller must pass its outcome to settled.
func (s *Sequence) track(p Port, m *Outgoing) (settled func(error)) {
	lanes := p.Lanes()
	upload := m.RelayOnly && s.lane > 0
	var slowAfter time.Time
	if upload {
		slowAfter = p.Now().Add(slowUpload)
	}
	unsent := 0
	if s.lane == 0 {
		unsent = len(m.Body)
	}
	s.inFlight++
	s.unsent += unsent
	s.load.unsent += unsent
	left := func() {
		if unsent == 0 {
			return
		}
		s.unsent -= unsent
		s.load.unsent -= unsent
		unsent = 0
		if s.waiting && s.unsent == 0 {
			s.waiting = false
			go s.drain(p) // this may be the loop, where no request can be posted
		}
	}
	tellSender := m.Left
	m.Left = func(whole bool) {
		if tellSender != nil {
			tellSender(whole)
		}
		if whole {
			lanes.mu.Lock()
			defer lanes.mu.Unlock()
			left()
		} else if upload && p.Now().After(slowAfter) {
			p.Flushes().moved()
		}
	}
	return func(err error) {
		lanes.mu.Lock()
		defer lanes.mu.Unlock()
		left()
		s.inFlight--
		if s.inFlight > 0 {
			return
		}
		if err != nil && upload {
			p.Flushes().failed()
		}
		lanes.exit(s.load, s.lane)
		s.load = nil
		s.lane = 0
	}
}

// enter counts a sequence in the default lane to the runtime or the service above an address.
func (l *Lanes) enter(to string) *load {
	peer := entityOf(to)
	x := l.loads[peer]
	if x == nil {
		x = &load{peer: peer}
		if l.loads == nil {
			l.loads = map[string]*load{}
		}
		l.loads[peer] = x
	}
	x.sequences[0]++
	return x
}

func (l *Lanes) exit(x *load, lane int) {
	x.sequences[lane]--
	if slices.Max(x.sequences[:]) == 0 {
		delete(l.loads, x.peer)
	}
}

// entityOf cuts an address to scheme://domain/name.
func entityOf(address string) string {
	end := 0
	for range 4 {
		i := strings.IndexByte(address[end:], '/')
		if i < 0 {
			return address
		}
		end += i + 1
	}
	return address[:end-1]
}
