package session

import (
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/runtime/frame"
)

const slowestRate = 8 // bytes per ms

// onSlowRelay sends two files and a chat over a relay with a rate in bytes per ms. It returns the bytes that the
// sender put on the link, the time that the files took, and the chat's longest delay.
func onSlowRelay(t *testing.T, rate, roundTrip uint64, size int) (bytes int, took, delay uint64) {
	m := newTimed()
	relay := m.links[0]
	relay.latency, relay.jitter, relay.line = roundTrip/2, 0, &timedLine{rate: rate}
	m.chat(0, 1000, m.now)
	m.runUntil(5000)
	relay.passes = func(to, size int) bool {
		bytes += size * to
		return true
	}
	least := 2 * uint64(size) / rate
	for _, lane := range []string{"first", "second"} {
		m.ends[0].post(size, 100*least, lane, 0)
	}
	m.arm(m.ends[0])
	m.runUntil(m.now + (64<<10)/rate + 8*roundTrip) // until the first queue has drained
	m.chat(0, 900, m.now+least)
	m.runUntil(m.now + 10*least)
	m.settledAll(t)
	chat := m.latencies("")
	return bytes, max(m.latencies("first")[0], m.latencies("second")[0]), chat[len(chat)-1]
}

func TestASlowRelayCarriesEachByteOnceAndLetsAChatPass(t *testing.T) {
	for _, rate := range []uint64{8, 16, 50, 125} {
		for _, roundTrip := range []uint64{2, 100, 600, 1500} {
			t.Run(fmt.Sprint(rate, "kB/s,", roundTrip, "ms"), func(t *testing.T) {
				size := int(rate) * 40_000
				bytes, took, delay := onSlowRelay(t, rate, roundTrip, size)
				if bytes > 2*size*11/10 || took > 130_000 || delay > 2000+2*roundTrip {
					t.Errorf("%d bytes for two of %d, in %d ms; the chat took %d ms", bytes, size, took, delay)
				}
			})
		}
	}
}

func TestChunksThatARelayLosesSilentlyAreSentAgain(t *testing.T) {
	m := newTimed()
	m.chat(0, 1000, m.now)
	m.runUntil(2000)
	dropped := 0
	m.links[0].passes = func(to, size int) bool {
		drop := size > 1000 && dropped < 3
		if drop {
			dropped++
		}
		return !drop
	}
	m.ends[0].post(20_000, 60_000, "files", 0)
	m.arm(m.ends[0])
	m.runUntil(m.now + 60_000)
	m.settledAll(t)
	if took := m.latencies("files")[0]; dropped != 3 || took > 2000 {
		t.Errorf("%d frames were dropped, and the message took %d ms", dropped, took)
	}
}

// The node holds the frames for a slow receiver, and says so. Each of these notices must cost the sender a frame in
// flight, and no retransmission.
func TestFramesThatWaitAtTheNodeShrinkTheFlight(t *testing.T) {
	m := newTimed()
	m.chat(0, 1000, m.now)
	m.runUntil(5000)
	sender := m.ends[0]
	most := 0
	m.links[0].passes = func(to, size int) bool {
		if to == 0 || size < 600 {
			return true
		}
		m.after(1, func() {
			sender.table.Advance(m.now)
			sender.table.Notice(modelRelay, 1, frame.NoticeQueued)
			most = max(most, sender.table.addressee(modelRelay, 1).findRelay(modelRelay).path.flight.inFlight())
			sender.run()
			m.arm(sender)
		})
		return true
	}
	sender.post(300_000, 600_000, "files", 0)
	m.arm(sender)
	m.runUntil(m.now + 600_000)
	m.settledAll(t)
	if most == 0 || most > 2*DefaultNumbers().FirstFlight || m.resent() > 0 {
		t.Errorf("%d bytes were in flight, and %d chunks were sent again", most, m.resent())
	}
}

func TestALaneWithAFewKilobytesPassesTheBusyOnes(t *testing.T) {
	m := newTimed()
	m.links[0].line = &timedLine{rate: slowestRate}
	m.chat(0, 1000, m.now)
	m.runUntil(5000)
	sender := m.ends[0]
	for lane := range 8 {
		sender.post(40_000, 600_000, fmt.Sprint("upload ", lane), 0)
	}
	m.arm(sender)
	m.runUntil(m.now + 10_000)
	sender.post(8000, 600_000, "few", 0)
	m.arm(sender)
	m.runUntil(m.now + 600_000)
	m.settledAll(t)
	if took := m.latencies("few")[0]; took > 3000 {
		t.Errorf("8 kB took %d ms", took)
	}
}
