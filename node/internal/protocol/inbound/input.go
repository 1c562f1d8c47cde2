package inbound

import (
	"time"

	"github.com/hyroute/hyroute/node/budget"
)

const (
	// readAheadAfter is how long a wait lasts before reading goes on beside it. Most waits are shorter, and then cost
	// no goroutine.
	readAheadAfter = 10 * time.Millisecond
	// maxReadAhead is the number of bytes of postponed items at which reading pauses.
	maxReadAhead = 4 << 20
)

// An Item is the result of reading one frame or packet.
type Item[T any] struct {
	Value  T
	Err    error
	Charge Charge
	queued int // bytes reserved while it is postponed
}

// An Input yields a client's frames or packets in order. While the connection waits for a third party, such as a peer
// node or a full queue, the Input reads ahead, so that pings and acknowledgements still take effect.
type Input[T any] struct {
	Account *budget.Account
	// Read reads the next item. Calls do not overlap.
	Read func() Item[T]
	// Size estimates the memory of a value.
	Size func(T) int
	// Overtake runs during Await, on another goroutine, for each value that is read ahead. It does what need not wait
	// for earlier items, and reports whether that was all. Otherwise Next returns the value, or the error, in order.
	Overtake func(T) (handled bool, err error)
	// Stalled runs like Overtake, every StallInterval while no more can be read ahead. An interval of 0 means never.
	Stalled       func()
	StallInterval time.Duration

	awaiting bool
	timer    *time.Timer   // starts readAhead
	stop     chan struct{} // ends readAhead

	reading   chan Item[T] // a read in progress; nil: none
	postponed []Item[T]
	bytes     int  // memory reserved for postponed
	paused    bool // no reading ahead until postponed is empty
}

// Next returns the next item. The caller releases its charge.
func (in *Input[T]) Next() (item Item[T]) {
	switch {
	case len(in.postponed) > 0:
		item = in.postponed[0]
		in.postponed[0] = Item[T]{}
		in.postponed = in.postponed[1:]
		in.bytes -= item.queued
		in.Account.Release(item.queued)
		if len(in.postponed) == 0 {
			in.postponed = nil
			in.paused = false
		}
		return item
	case in.reading != nil:
		item = <-in.reading
		in.reading = nil
		return item
	}
	return in.Read()
}

// Await calls work, and reads ahead if it takes long. work may call Await, but not Next.
func (in *Input[T]) Await(work func()) {
	if in.awaiting {
		work()
		return
	}
	if in.timer == nil {
		in.stop = make(chan struct{})
		in.timer = time.AfterFunc(readAheadAfter, in.readAhead)
	} else {
		in.timer.Reset(readAheadAfter)
	}
	in.awaiting = true
	work()
	in.awaiting = false
	started := !in.timer.Stop()
	if started {
		in.stop <- struct{}{}
	}
}

func (in *Input[T]) readAhead() {
	for {
		if in.reading == nil && !in.paused && in.bytes < maxReadAhead {
			result := make(chan Item[T], 1)
			in.reading = result
			go func() { result <- in.Read() }()
		}
		var stalled <-chan time.Time
		if in.reading == nil && in.StallInterval > 0 {
			stalled = time.After(in.StallInterval)
		}
		select {
		case <-in.stop:
			return
		case item := <-in.reading:
			in.reading = nil
			in.sort(item)
		case <-stalled:
			in.Stalled()
		}
	}
}

// sort offers an item to Overtake, and postpones it unless that has handled it.
func (in *Input[T]) sort(item Item[T]) {
	handled := false
	if item.Err == nil {
		handled, item.Err = in.Overtake(item.Value)
	}
	switch {
	case item.Err != nil:
		in.paused = true
	case handled:
		item.Charge.Release()
		return
	default:
		size := in.Size(item.Value)
		refused := in.Account.Reserve(size)
		in.paused = refused != nil
		if !in.paused {
			item.queued = size
			in.bytes += size
		}
	}
	in.postponed = append(in.postponed, item)
}
