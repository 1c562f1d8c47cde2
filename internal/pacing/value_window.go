package pacing

import "time"

// ValueSlack is how much later than a round trip a packet may be confirmed before a ValueWindow closes.
const ValueSlack = 100 * time.Millisecond

// A ValueWindow keeps about a round trip's worth of unordered values in flight, so that the others wait where newer
// ones replace them. It times one packet at a time. web/src/layers/rooms/unordered-route.ts has a copy.
type ValueWindow struct {
	SentAt time.Time // of the latest timed packet

	timing    bool
	alone     bool // that packet had none before it, so it shows the round trip even if that has grown
	late      bool // the one before it was late, so the queue must drain
	roundTrip time.Duration
}

// Start times a packet.
func (w *ValueWindow) Start(now time.Time, alone bool) {
	w.SentAt = now
	w.timing = true
	w.alone = alone
}

// Finish records the outcome of the timed packet.
func (w *ValueWindow) Finish(now time.Time) {
	took := now.Sub(w.SentAt)
	if w.alone || took < w.roundTrip {
		w.roundTrip = took
	}
	w.timing = false
	w.late = took > w.roundTrip+ValueSlack
}

// Full reports whether values must wait for the timed packet.
func (w *ValueWindow) Full(now time.Time) bool {
	return w.timing && (w.late || now.Sub(w.SentAt) > w.roundTrip+ValueSlack)
}
