package pacing

import "time"

// ValueSlack is how much later than a round trip a packet may be confirmed before a ValueWindow closes.
const ValueSlack = 100 * time.Millisecond

// A ValueWindow keeps about a round trip's worth of unordered values in flight, so that the others wait where newer
// ones replace them. It times one packet at a time. web/src/layers/rooms/unordered-route.ts has a copy.
type ValueWindow[Packet any] struct {
	Timed  *Packet   // nil once it is confirmed
	SentAt time.Time // of the latest timed packet

	alone     bool // that packet had none before it, so it shows the round trip even if that has grown
	late      bool // the one before it was late, so the queue must drain
	roundTrip time.Duration
}

// Start times a packet.
func (w *ValueWindow[Packet]) Start(p *Packet, now time.Time, alone bool) {
	w.Timed = p
	w.SentAt = now
	w.alone = alone
}

// Finish records the outcome of any packet. Like Full, it reads the clock only for a timed one.
func (w *ValueWindow[Packet]) Finish(p *Packet, now func() time.Time) {
	if p != w.Timed {
		return
	}
	took := now().Sub(w.SentAt)
	if w.alone || took < w.roundTrip {
		w.roundTrip = took
	}
	w.Timed = nil
	w.late = took > w.roundTrip+ValueSlack
}

// Full reports whether values must wait for the timed packet.
func (w *ValueWindow[Packet]) Full(now func() time.Time) bool {
	return w.Timed != nil && (w.late || now().Sub(w.SentAt) > w.roundTrip+ValueSlack)
}
