//go:build linux

package wan

import (
	"testing"
	"time"
)

func TestSchedule(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		link    Link
		half    bool
		arrived int
		last    time.Duration
	}{
		{Link{RoundTrip: 100 * ms, Loss: 0.01}, false, 1040, 50 * ms},
		{Link{RoundTrip: 100 * ms, Loss: 0.01}, true, 1045, 25 * ms},
		{Link{RoundTrip: 20 * ms, Mbit: 8}, false, 101, 111 * ms},
	} {
		l, now, arrived, last := newLine(c.half), time.Now(), 0, time.Duration(0)
		for range 1050 {
			if due, ok := l.schedule(c.link, now, 1000); ok {
				arrived, last = arrived+1, due.Sub(now)
			}
		}
		if arrived != c.arrived || last != c.last {
			t.Errorf("%+v: %d packets arrived, the last after %v", c, arrived, last)
		}
	}
}
