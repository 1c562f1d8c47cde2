package p2p

import (
	"time"

	"github.com/pion/webrtc/v4"
)

// Stats describes the selected ICE candidate pair of a connection.
type Stats struct {
	Local, Remote            string        // candidate types: host, srflx, prflx or relay; empty if no pair is selected
	RTT                      time.Duration // round-trip time as measured by ICE; 0 if not measured
	BytesSent, BytesReceived uint64        // totals for this pair
	TURN                     bool          // the packets pass through a TURN server
}

// Stats returns the current statistics. It blocks until the stub has created its peer connection. ok is false if the
// stub has ended.
func (s *Stub) Stats() (stats Stats, ok bool) {
	answer := make(chan Stats, 1) // queued work runs only after setUp, so s.connection is set
	s.do(func() error {
		answer <- summary(s.connection)
		return nil
	})
	select {
	case stats = <-answer:
		stats.TURN = s.UsesTURN()
		return stats, true
	case <-s.done:
		return Stats{}, false
	}
}

func summary(c *webrtc.PeerConnection) (stats Stats) {
	pair, err := c.SCTP().Transport().ICETransport().GetSelectedCandidatePair()
	if err != nil || pair == nil {
		return stats
	}
	stats.Local, stats.Remote = pair.Local.Typ.String(), pair.Remote.Typ.String()
	if x, ok := c.SCTP().Transport().ICETransport().GetSelectedCandidatePairStats(); ok {
		stats.RTT = time.Duration(x.CurrentRoundTripTime * float64(time.Second))
		stats.BytesSent = x.BytesSent
		stats.BytesReceived = x.BytesReceived
	}
	return stats
}
