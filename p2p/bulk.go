package p2p

import (
	"bytes"
	"cmp"
	"time"

	"github.com/hyroute/hyroute/p2p/internal/parallel"
	"github.com/hyroute/hyroute/stubs"
)

const (
	bulkBegins    = 64 << 10 // bytes in large frames; fewer start no timer
	bulkEndsAfter = 2 * time.Second
)

// bulk sends and receives the large frames of a stub that has extra connections, and measures their rate. The stub's mu
// guards it. Methods whose names end in Locked need that lock, and the others take it.
type bulk struct {
	first       *Stub
	limit       int // on connections, as both sides allow; 1 or less for a peer that announces nothing
	scheduler   parallel.Scheduler
	reassembly  parallel.Reassembly
	trials      parallel.Trials
	firstWindow *parallel.SendWindow
	senders     int // live outgoing extra connections
	bytes       int // in the large frames of this transfer
	until       time.Time
	pieceAt     time.Time // when the last piece arrived
	ticking     bool
	trying      bool
	reported    stubs.Parallel
}

func (b *bulk) allow(limit int) {
	b.first.mu.Lock()
	defer b.first.mu.Unlock()
	b.limit = limit
}

func (b *bulk) allowed() int {
	b.first.mu.Lock()
	defer b.first.mu.Unlock()
	return b.limit
}

// isBulkLocked reports whether an outgoing frame of this size counts as bulk data.
func (b *bulk) isBulkLocked(size int) bool { return size >= parallel.LargeFrame && b.limit > 1 }

// parallelLocked reports whether extra connections take the bulk data. Their queue then decides on Blocked.
func (b *bulk) parallelLocked() bool { return b.senders > 0 }

// measureLocked counts an outgoing frame of bulk data.
func (b *bulk) measureLocked(size int) {
	now := time.Now()
	if now.After(b.until) {
		b.bytes = 0
		b.trials.Begin(now)
	}
	b.bytes += size
	b.until = now.Add(bulkEndsAfter)
	if b.bytes > bulkBegins {
		b.startTimerLocked()
	}
	if !b.parallelLocked() { // pieces count when they are acknowledged
		b.trials.Moved(size)
	}
}

// sendLocked gives a frame of bulk data to the extra connections.
func (b *bulk) sendLocked(frame []byte) {
	now := time.Now()
	b.scheduler.Push(frame, now)
	b.flushLocked(now)
}

// received handles a message that starts with a zero byte and came on connection s. It returns the frame that the
// message completes, if any. valid is false if the message is neither a piece nor an expected acknowledgement.
func (b *bulk) received(s *Stub, message []byte) (frame []byte, valid bool) {
	b.first.mu.Lock()
	defer b.first.mu.Unlock()
	now := time.Now()
	window := b.firstWindow
	if s.extra != nil {
		s.extra.usedAt = now
		window = s.extra.window
	}
	if bytes.Equal(message, parallel.Acknowledgement) && window != nil {
		b.trials.Moved(window.Acknowledged(now))
		b.flushLocked(now)
		return nil, true
	}
	if b.limit <= 1 || !parallel.IsPiece(message) {
		return nil, false
	}
	s.writeRaw(parallel.Acknowledgement)
	b.pieceAt = now
	b.startTimerLocked()
	return b.reassembly.Add(message), true
}

// add starts to send on an extra connection. roundTrip is 0 if it is unknown.
func (b *bulk) add(e *extra, roundTrip time.Duration) {
	b.first.mu.Lock()
	defer b.first.mu.Unlock()
	roundTrip = cmp.Or(roundTrip, time.Second)
	if b.firstWindow == nil {
		b.firstWindow = parallel.NewSendWindow(b.first.writeRaw, roundTrip)
	}
	e.window = parallel.NewSendWindow(e.stub.writeRaw, roundTrip)
	b.scheduler.Add(e.window)
	b.senders++
	if b.senders == 1 {
		b.scheduler.Remove(b.firstWindow)
	}
	b.flushLocked(time.Now())
}

// remove stops sending on an extra connection.
func (b *bulk) remove(e *extra) {
	b.first.mu.Lock()
	defer b.first.mu.Unlock()
	if e.window == nil {
		return
	}
	b.scheduler.Remove(e.window)
	b.senders--
	if b.senders == 0 {
		// The first connection carries only the pieces that are left when the last extra one ends.
		b.scheduler.Add(b.firstWindow)
		b.first.flow.fell(b, b.first.sink)
	}
	b.flushLocked(time.Now())
}

func (b *bulk) lastUse(e *extra) time.Time {
	b.first.mu.Lock()
	defer b.first.mu.Unlock()
	return e.usedAt
}

// tick repeats the pieces of stalled connections. It returns how many connections there should be, where there are
// count.
func (b *bulk) tick(count, limit int, now time.Time) int {
	b.first.mu.Lock()
	defer b.first.mu.Unlock()
	b.ticking = false
	wanted := count
	b.trying = false
	if now.Before(b.until) {
		wanted = b.trials.Wanted(count, limit, now)
		b.trying = limit > 1 && b.trials.Trying()
	}
	b.flushLocked(now)
	return wanted
}

// scheduleTick has extras.tick called soon, unless there is neither bulk data nor an extra connection. Incomplete
// frames outlast the extra connections, because their other pieces then come on the first one.
func (b *bulk) scheduleTick(hasExtras bool) (scheduled bool) {
	b.first.mu.Lock()
	defer b.first.mu.Unlock()
	now := time.Now()
	if hasExtras || now.Before(b.until) || now.Sub(b.pieceAt) < unusedAfter {
		b.startTimerLocked()
		return true
	}
	b.reassembly = parallel.Reassembly{}
	return false
}

func (b *bulk) startTimerLocked() {
	if b.ticking {
		return
	}
	b.ticking = true
	time.AfterFunc(tickInterval, func() {
		b.first.do(func() error {
			b.first.extras.tick()
			return nil
		})
	})
}

// drain sends the pieces that fit after Close, and returns how many the peer still lacks. The first connection helps,
// in case the extra ones are dead.
func (b *bulk) drain() (pending int) {
	b.first.mu.Lock()
	defer b.first.mu.Unlock()
	if b.firstWindow == nil {
		return 0
	}
	b.scheduler.Add(b.firstWindow)
	b.flushLocked(time.Now())
	return b.scheduler.Pending()
}

// flushLocked sends the pieces that fit. Until Close, it also reports what has changed.
func (b *bulk) flushLocked(now time.Time) {
	f := &b.first.flow
	if b.first.leaving != nil {
		b.scheduler.Flush(now)
	}
	if f.channel == nil {
		return
	}
	state := stubs.Parallel{Active: b.parallelLocked(), Trying: b.trying}
	if state != b.reported {
		b.reported = state
		b.first.sink(state)
	}
	b.scheduler.Flush(now)
	if !b.parallelLocked() || f.blocked == b.scheduler.Full() {
		return
	}
	f.blocked = b.scheduler.Full()
	if f.blocked {
		b.first.sink(stubs.Blocked{})
	} else {
		b.first.sink(stubs.Writable{})
	}
}
