package wallclock

import (
	"testing"
	"time"
)

func TestRoomsAreRecordedOftenOnlyWhileTheyHaveMembers(t *testing.T) {
	for occupiedFor, want := range map[int]time.Duration{30: 25 * time.Second, 8: 10 * time.Second} {
		m := newMachine()
		start := m.now
		for second := range 30 {
			m.Clock.NoteRooms(second < occupiedFor)
			m.record(false)
			m.now = m.now.Add(time.Second)
		}
		m.boot(time.Minute)
		served, occupied := m.Clock.Rooms()
		if served.Sub(start) != want || occupied.Equal(served) != (occupiedFor == 30) {
			t.Errorf("with members for %d s: served until %v, occupied until %v", occupiedFor, served, occupied)
		}
	}
}
