package stubs

import "time"

// MinMark and MaxMark bound the high-water mark, in bytes.
const (
	MinMark = 64 << 10
	MaxMark = 1 << 20
)

const (
	markWindow = 250 * time.Millisecond
	markSlots  = 5
)

// Marks computes the high-water and low-water marks of a send queue. The high-water mark is the number of bytes sent in
// the last 250 ms, clamped to MinMark and MaxMark. On a slow link, a probe therefore does not wait behind seconds of
// payload (docs/internals/session.md, Flow control).
//
// The zero value is ready to use. Marks is not safe for concurrent use.
type Marks struct {
	slots [markSlots]uint64 // ring buffer of the bytes sent in each time slot
	at    int64             // number of the newest slot
}

// Moved records that n bytes were sent at time now.
func (m *Marks) Moved(now time.Time, n int) {
	m.turn(now)
	m.slots[m.at%markSlots] += uint64(n)
}

// High returns the number of queued bytes above which senders should stop.
func (m *Marks) High(now time.Time) int {
	m.turn(now)
	var sum uint64
	for _, n := range m.slots {
		sum += n
	}
	return int(min(max(sum, MinMark), MaxMark))
}

// Low returns the number of queued bytes at which blocked senders may resume.
func (m *Marks) Low(now time.Time) int { return m.High(now) / 4 }

// turn advances the ring to now and clears the slots that have left the window. If the clock went back, turn does
// nothing.
func (m *Marks) turn(now time.Time) {
	slot := now.UnixNano() / int64(markWindow/markSlots)
	if slot-m.at >= markSlots {
		m.slots = [markSlots]uint64{}
		m.at = slot
	}
	for m.at < slot {
		m.at++
		m.slots[m.at%markSlots] = 0
	}
}
