package p2p

import (
	"time"

	"github.com/pion/webrtc/v4"
)

// closeTimeouts limit how long a closed stub waits for its data in flight.
type closeTimeouts struct {
	stall time.Duration // without progress for this long, the peer is considered gone
	total time.Duration
}

// SCTP retransmits a lost final packet only after a second (RFC 9260 6.3.1, RTO.Min), or after up to maxRTO if it is
// lost again.
var defaultCloseTimeouts = closeTimeouts{stall: maxRTO + time.Second, total: 10 * time.Second}

// Close starts a graceful close and returns. The connection ends once the peer has received the buffered data, after a
// few seconds without progress, or after 10 s at the latest.
func (s *Stub) Close() {
	s.closeOnce.Do(func() {
		s.conclude(false)
		s.mu.Lock()
		s.reports = false
		if s.extra == nil { // the pieces in flight on an extra connection are sent again on another
			s.leaving = s.flow.channel
		}
		s.flow.channel = nil
		s.bulk.scheduler.BeginClose()
		s.mu.Unlock()
		close(s.closing)
	})
}

// flush waits, after Close, until the peer has acknowledged all data or a timeout expires. Closing the connections
// would discard the data in flight.
func (s *Stub) flush() {
	s.mu.Lock()
	channel := s.leaving
	s.mu.Unlock()
	if channel == nil {
		return
	}
	timeout := time.NewTimer(s.endpoint.closeTimeouts.total)
	defer timeout.Stop()
	delivered := s.flushPieces(timeout.C)
	if delivered {
		s.flushChannel(channel, timeout.C)
	}
}

// flushPieces waits until the peer has acknowledged every piece, and reports whether it has.
func (s *Stub) flushPieces(timeout <-chan time.Time) (delivered bool) {
	stall := time.NewTimer(s.endpoint.closeTimeouts.stall)
	defer stall.Stop()
	least := s.bulk.drain()
	for least > 0 {
		select {
		case <-time.After(tickInterval): // no event shows that a connection has stalled
		case <-s.readEnded: // the peer has closed and will acknowledge nothing more
			return false
		case <-stall.C:
			return false
		case <-timeout:
			return false
		}
		pending := s.bulk.drain()
		if pending < least {
			least = pending
			stall.Reset(s.endpoint.closeTimeouts.stall)
		}
	}
	return true
}

// flushChannel waits until the peer's SCTP has acknowledged all data of the first connection.
func (s *Stub) flushChannel(channel *webrtc.DataChannel, timeout <-chan time.Time) {
	stall := time.NewTimer(s.endpoint.closeTimeouts.stall)
	defer stall.Stop()
	least := channel.BufferedAmount()
	for least > 0 {
		// Request a callback for the next acknowledgement. The check below catches one that came before this call.
		channel.SetBufferedAmountLowThreshold(least - 1)
		if waiting := channel.BufferedAmount(); waiting < least {
			least = waiting
			stall.Reset(s.endpoint.closeTimeouts.stall)
			continue
		}
		select {
		case <-s.low:
		case <-s.readEnded:
			return
		case <-stall.C:
			return
		case <-timeout:
			return
		}
	}
}
