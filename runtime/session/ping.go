package session

import "github.com/hyroute/hyroute/internal/congestion"

// While a relay is silent and another path is in use too, it gets up to fastPings PINGs, fastPing ms apart. Only an
// answer shows which path works.
const (
	fastPing  = 200
	fastPings = 16
)

const shortPings = 2 // see transmitPing

// ping is a PING that was not answered yet.
type ping struct {
	nonce     uint32
	at        uint64
	large     bool
	sentBytes uint64 // flight.sentBytes when the PING was sent
	ahead     int    // bytes in flight before the PING, if it was sent to time them; otherwise 0
	since     uint64 // flight.since
}

// forgetPings removes the PINGs in [from, to).
func (pt *path) forgetPings(from, to int) {
	pt.pingChanges.Remove(from, to)
	if from == 0 {
		pt.pings = pt.pings[to:]
	} else {
		pt.pings = append(pt.pings[:from], pt.pings[to:]...)
	}
}

// largeInFlight reports whether a large PING is unanswered.
func (pt *path) largeInFlight() bool {
	for _, p := range pt.pings {
		if p.large {
			return true
		}
	}
	return false
}

func (pt *path) sendSmallPing(v *env) {
	nonce := pt.newPing(v, false)
	pt.transmitPing(v, nonce, 0)
}

// transmitPing sends a PING in the peer's first session. That may be an idle one which the peer has lost while it
// answers in others. The peer then drops short frames, so after shortPings without an answer the PING has a hello.
func (pt *path) transmitPing(v *env, nonce uint32, pad int) {
	sessions := pt.peer.sessions
	hello := len(sessions) > 1 && pt.unanswered > shortPings
	sessions[0].transmitBare(v, pt, bareFrame{ping: nonce, pad: pad, hello: hello})
}

// timeByPing measures the path's delay with a PING after each eighth of the in-flight limit. It is for chunks that are
// sent on two paths, whose acknowledgement does not say which path delivered them.
func (pt *path) timeByPing(v *env) {
	f := &pt.flight
	last := len(pt.pings) - 1
	covered := f.clearedBytes
	if last >= 0 && pt.pings[last].ahead > 0 {
		covered = max(covered, pt.pings[last].sentBytes)
	}
	if int(f.sentBytes-covered) >= f.limit(v)/8 && len(pt.pings) < fastPings {
		pt.sendTimingPing(v)
	}
}

// isTimed reports whether the last unanswered PING times the bytes in flight.
func (pt *path) isTimed() bool { return len(pt.pings) > 0 && pt.pings[len(pt.pings)-1].ahead > 0 }

// sendTimingPing sends a PING whose answer times the bytes in flight.
func (pt *path) sendTimingPing(v *env) {
	ahead := pt.flight.inFlight()
	pt.sendSmallPing(v)
	pt.pings[len(pt.pings)-1].ahead = ahead
}

// timedByPing treats the answer to a PING from sendTimingPing as an acknowledgement of the data sent before it.
func (pt *path) timedByPing(v *env, p ping) {
	needed := pt.flight.applySample(v, congestion.Sample{At: p.at, Since: p.since, Bytes: p.ahead}, pt.relay != nil)
	for _, s := range pt.peer.active() {
		if s.tx.bulk.until != 0 && s.tx.use.has(pt) {
			s.demandSendWindow(v, needed)
		}
	}
	pt.flight.bound(v, pt.peer)
}

// newPing records a PING on this path and returns its nonce. The caller sends the frame.
func (pt *path) newPing(v *env, large bool) (nonce uint32) {
	if pt.relay != nil && len(pt.pings) >= pt.relay.maxPings() {
		pt.forgetPings(0, 1)
	}
	if pt.allAnswered() && v.now > pt.leaseStart+v.numbers.Ping {
		pt.leaseStart = v.now - v.numbers.Ping // after a pause, allow as long for the answer as in steady traffic
	}
	pt.nextPing = v.now + v.numbers.Ping
	pt.pingWanted = false
	p := ping{nonce: v.random.Nonce(), at: v.now, large: large, sentBytes: pt.flight.sentBytes, since: pt.flight.since}
	pt.pings = append(pt.pings, p)
	if pt.unanswered == 0 {
		pt.silentSince = v.now
	}
	pt.unanswered++
	return p.nonce
}

// receivePong processes the answer to a PING, and returns that PING. It ignores the answer unless the PING is in this
// path's list.
func (pt *path) receivePong(v *env, nonce uint32) (answered ping, known bool) {
	for i, p := range pt.pings {
		if p.nonce != nonce {
			continue
		}
		if pt.relay != nil {
			if i > 0 && pt.pings[i-1].sentBytes >= pt.relay.returned {
				pt.relay.recoverLoss(v)
			}
			pt.forgetPings(0, i+1)
		} else {
			pt.forgetPings(i, i+1)
		}
		pt.answered(v, p)
		return p, true
	}
	return ping{}, false
}

// addRoundTrip adds a sample, in ms, to the path's smoothed round trip.
func (pt *path) addRoundTrip(took uint64) {
	if pt.measured {
		took = (3*pt.srtt + took) / 4
	}
	pt.srtt = took
	pt.measured = true
}

// answered updates the path's round trip, lease and state from the answer to PING p.
func (pt *path) answered(v *env, p ping) {
	took := v.now - p.at
	pt.addRoundTrip(took)
	pt.leaseStart = max(pt.leaseStart, p.at)
	pt.flight.confirmBytes(v, p.sentBytes, p.at)
	if p.ahead > 0 {
		pt.timedByPing(v, p)
	} else {
		pt.flight.Timed(took)
	}
	if r := pt.peer.race; r != nil {
		r.sharing.answered(v, pt, p)
	}
	if pt.relay != nil {
		pt.relay.answered(v, p.at)
	}
	if took > v.numbers.Lease {
		return
	}
	pt.unanswered = 0
	pt.silentSince = 0
	pt.streak++
	pt.smallOK = pt.smallOK || !p.large
	if pt.channel != nil {
		pt.channel.answeredInTime(v, p)
	}
}
