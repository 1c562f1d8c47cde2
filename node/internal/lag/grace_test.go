package lag

import (
	"testing"
	"testing/synctest"
	"time"
)

func afterFunc(delay time.Duration, f func()) func() bool { return time.AfterFunc(delay, f).Stop }

func fixed(extension time.Duration) Source { return func(time.Time) time.Duration { return extension } }

func TestTimerFiresWhenTheGraceIsUsedUp(t *testing.T) {
	longLink := func(start time.Time, length time.Duration) (time.Time, time.Duration) { return start, 2 * length }
	for want, grace := range map[time.Duration]Grace{
		5 * time.Second:  {},
		8 * time.Second:  {Lag: fixed(3 * time.Second)},
		13 * time.Second: {Lag: fixed(3 * time.Second), Link: longLink},
	} {
		synctest.Test(t, func(t *testing.T) {
			grace.Since = time.Now()
			grace.Length = 5 * time.Second
			expired := make(chan struct{})
			grace.Await(afterFunc, func() { close(expired) })
			<-expired
			if got := time.Since(grace.Since); got != want || !grace.Over() {
				t.Errorf("fired after %v, want %v; over: %v", got, want, grace.Over())
			}
		})
	}
}

func TestStopEndsAnExtendedWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		grace := Grace{Since: time.Now(), Length: time.Second, Lag: fixed(time.Minute)}
		timer := grace.Await(afterFunc, func() { t.Error("fired after Stop") })
		time.Sleep(2 * time.Second)
		timer.Stop()
		time.Sleep(time.Hour)
	})
}
