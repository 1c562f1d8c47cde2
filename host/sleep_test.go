package host

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"
)

// A Laptop has a wall clock that moves apart from the monotonic one, and a network that can be turned off.
type Laptop struct {
	seconds atomic.Int64
	mu      sync.Mutex
	offline bool
	conns   []net.Conn
}

// MoveWallClock is what sleep does, or with a negative duration an administrator.
func (l *Laptop) MoveWallClock(d time.Duration) { l.seconds.Add(int64(d / time.Second)) }

// Now changes the seconds in the first word of a time.Time, because no method moves only one of its readings.
func (l *Laptop) Now() time.Time {
	t := time.Now()
	*(*int64)(unsafe.Pointer(&t)) += l.seconds.Load() << 30
	return t
}

func (l *Laptop) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.offline {
		return nil, errors.New("offline")
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err == nil {
		l.conns = append(l.conns, conn)
	}
	return conn, err
}

func (l *Laptop) SetOffline(offline bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.offline = offline
	for _, conn := range l.conns {
		conn.Close()
	}
}

// AwaitOffline returns when r has noticed that its connection is gone.
func AwaitOffline(r *Runtime) {
	for changed := r.links.changed(); r.layers.port.Node().Connected; changed = r.links.changed() {
		<-changed
	}
}

// AwaitPosted returns when the core has so many unsettled messages.
func AwaitPosted(r *Runtime, count int) {
	for reached := 0; reached < 2; { // the step follows the inputs of a turn
		posted := make(chan int, 1)
		r.inbox.put(task(func(l *loop) { posted <- len(l.outbox.posted.all()) }))
		if <-posted >= count {
			reached++
		}
	}
}

func TestTheClockCountsSleepButNeverGoesBack(t *testing.T) {
	var laptop Laptop
	clock := newSleepClock(laptop.Now)
	start, want := clock.now(), time.Duration(0)
	for _, jump := range []time.Duration{8 * time.Hour, -20 * time.Hour, time.Hour, 0} {
		laptop.MoveWallClock(jump)
		want += max(jump, 0)
		if got := clock.now().Sub(start).Round(time.Hour); got != want {
			t.Errorf("after a jump of %v, %v have passed, want %v", jump, got, want)
		}
	}
}

func TestTheClockRunsOnAfterCenturiesOfJumps(t *testing.T) {
	var laptop Laptop
	clock := newSleepClock(laptop.Now)
	start := clock.now()
	for years := range time.Duration(50) {
		for _, jump := range []time.Duration{100 * maxSleep, -100 * maxSleep} {
			laptop.MoveWallClock(jump)
			if got, want := clock.now().Sub(start).Round(time.Hour), (years+1)*maxSleep; got != want {
				t.Fatalf("after a jump of %v, %v have passed, want %v", jump, got, want)
			}
		}
	}
}

func TestADeadlineEndsWithSleep(t *testing.T) {
	var laptop Laptop
	ctx, cancel := newSleepClock(laptop.Now).withDeadline(t.Context(), time.Hour)
	defer cancel()
	check(t, ctx.Err())
	if laptop.MoveWallClock(2 * time.Hour); ctx.Err() != context.DeadlineExceeded {
		t.Errorf("the error is %v", ctx.Err())
	}
}

func TestTimersFireOnTimeOrSoonAfterSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var slept atomic.Int64
		clock := newSleepClock(func() time.Time { return time.Now().Add(time.Duration(slept.Load())) })
		start, fired := time.Now(), make(chan time.Duration)
		for _, delay := range []time.Duration{5 * time.Second, time.Hour} {
			clock.after(delay, func() { fired <- time.Since(start) })
		}
		clock.after(3*time.Second, func() { t.Error("a stopped timer fired") })()
		if at := <-fired; at != 5*time.Second {
			t.Errorf("the first fired at %v", at)
		}
		slept.Store(int64(time.Hour))
		if at := <-fired; at != 3*sleepPoll {
			t.Errorf("the second fired at %v", at)
		}
	})
}
