package parallel

import (
	"maps"
	"slices"
	"time"
)

const (
	queueDelay = 100 * time.Millisecond // how long a piece may wait in a connection's own buffer
	minWindow  = 2                      // pieces
	lateFactor = 2
	staleAfter = 3 * time.Second // the session has repeated the frame by then
	highMark   = 16              // queued pieces
	lowMark    = 8
)

type piece struct {
	bytes     []byte
	createdAt time.Time
	arrived   bool
}

type sentPiece struct {
	piece    *piece
	sentAt   time.Time
	repeated bool // the piece was queued again, for another connection
}

// SendWindow holds the pieces in flight on one connection. Their number is limited to what the connection delivered
// lately.
type SendWindow struct {
	write          func([]byte)
	unacknowledged []sentPiece
	ackTimes       []time.Time
	ackedAt        time.Time
	minRoundTrip   time.Duration
}

// NewSendWindow returns the window of a connection. roundTrip is a first estimate. write must not call the scheduler.
func NewSendWindow(write func([]byte), roundTrip time.Duration) *SendWindow {
	return &SendWindow{write: write, minRoundTrip: roundTrip}
}

// Acknowledged takes the acknowledgement of the oldest piece. It returns the piece's size, or 0 if a copy arrived
// before.
func (w *SendWindow) Acknowledged(now time.Time) int {
	if len(w.unacknowledged) == 0 {
		return 0
	}
	sent := w.unacknowledged[0]
	w.unacknowledged = slices.Delete(w.unacknowledged, 0, 1)
	w.minRoundTrip = min(w.minRoundTrip, now.Sub(sent.sentAt))
	w.ackTimes = append(w.ackTimes, now)
	w.ackedAt = now
	if sent.piece.arrived {
		return 0
	}
	sent.piece.arrived = true
	return len(sent.piece.bytes)
}

func (w *SendWindow) period() time.Duration { return w.minRoundTrip + queueDelay }

// load returns the used share of the window. From 1 on, the connection takes no piece.
func (w *SendWindow) load(now time.Time) float64 {
	if w.stalled(now) {
		return 1
	}
	for len(w.ackTimes) > 0 && now.Sub(w.ackTimes[0]) > w.period() {
		w.ackTimes = w.ackTimes[1:]
	}
	return float64(len(w.unacknowledged)) / float64(minWindow+len(w.ackTimes))
}

// stalled reports whether the connection has delivered nothing for too long, as while it repairs a loss or after it
// died.
func (w *SendWindow) stalled(now time.Time) bool {
	if len(w.unacknowledged) == 0 {
		return false
	}
	silence := min(now.Sub(w.unacknowledged[0].sentAt), now.Sub(w.ackedAt))
	return silence > lateFactor*w.period()
}

// Scheduler gives each piece to the connection with the most room, and gives the pieces of a stalled one to the others.
// The zero value has no connections.
type Scheduler struct {
	windows     []*SendWindow
	queue       []*piece
	frameNumber uint32
	full        bool
	closing     bool
}

// Add starts to use a connection, unless it is in use.
func (s *Scheduler) Add(w *SendWindow) {
	if !slices.Contains(s.windows, w) {
		s.windows = append(s.windows, w)
	}
}

// BeginClose keeps old pieces from now on, because no session repeats their frames once the connections close.
func (s *Scheduler) BeginClose() { s.closing = true }

// Pending returns how many pieces have been neither acknowledged nor dropped.
func (s *Scheduler) Pending() int {
	pending := map[*piece]bool{}
	for _, p := range s.queue {
		pending[p] = true
	}
	for _, w := range s.windows {
		for _, sent := range w.unacknowledged {
			pending[sent.piece] = true
		}
	}
	maps.DeleteFunc(pending, func(p *piece, _ bool) bool { return p.arrived })
	return len(pending)
}

// Remove stops using a connection. Its pieces in flight are sent again.
func (s *Scheduler) Remove(w *SendWindow) {
	s.windows = slices.DeleteFunc(s.windows, func(other *SendWindow) bool { return other == w })
	s.repeat(w)
}

// Push queues a copy of a large frame. Flush sends it.
func (s *Scheduler) Push(frame []byte, now time.Time) {
	for _, bytes := range cutIntoPieces(frame, s.frameNumber) {
		s.queue = append(s.queue, &piece{bytes: bytes, createdAt: now})
	}
	s.frameNumber++
}

// Flush sends as many queued pieces as the connections have room for.
func (s *Scheduler) Flush(now time.Time) {
	for _, w := range s.windows {
		if w.stalled(now) {
			s.repeat(w)
		}
	}
	for len(s.queue) > 0 {
		p := s.queue[0]
		if !p.arrived && (s.closing || now.Sub(p.createdAt) < staleAfter) {
			w := s.leastLoaded(now)
			if w == nil {
				break
			}
			w.unacknowledged = append(w.unacknowledged, sentPiece{piece: p, sentAt: now})
			w.write(p.bytes)
		}
		s.queue = slices.Delete(s.queue, 0, 1)
	}
	s.full = len(s.queue) > highMark || s.full && len(s.queue) > lowMark
}

// Full reports whether, as of the last Flush, so many pieces are queued that the sender should wait.
func (s *Scheduler) Full() bool { return s.full }

// repeat puts a connection's pieces in flight at the front of the queue, each at most once.
func (s *Scheduler) repeat(w *SendWindow) {
	var pieces []*piece
	for i := range w.unacknowledged {
		sent := &w.unacknowledged[i]
		if !sent.repeated {
			sent.repeated = true
			pieces = append(pieces, sent.piece)
		}
	}
	s.queue = slices.Insert(s.queue, 0, pieces...)
}

func (s *Scheduler) leastLoaded(now time.Time) *SendWindow {
	var best *SendWindow
	least := 1.0
	for _, w := range s.windows {
		load := w.load(now)
		if load < least {
			best = w
			least = load
		}
	}
	return best
}
