package wallclock

import "time"

var epoch = time.Now()

func monotonic(t time.Time) bool { return t != t.Round(0) }

// pin gives t a monotonic reading, if now has one.
func pin(t, now time.Time) time.Time {
	if pinned := now.Add(t.Sub(now)); pinned.Equal(t) { // not so if t is centuries away
		return pinned
	}
	return t
}

// SteadyMilli is like t.UnixMilli, but leaves out the steps since the process began. The result must not be stored.
func SteadyMilli(t time.Time) int64 { return Steady(t).UnixMilli() }

// Steady is SteadyMilli with all digits.
func Steady(t time.Time) time.Time {
	if !monotonic(t) {
		t = pin(t, time.Now())
	}
	return epoch.Add(t.Sub(epoch))
}

// Current returns the moment t by the system clock as it is set now. It changes only a t with a monotonic reading.
func Current(t time.Time) time.Time {
	if !monotonic(t) {
		return t
	}
	now := time.Now()
	current := now.Add(t.Sub(now))
	if current.Round(0).Sub(t).Abs() < MinStep {
		return t
	}
	return current
}
