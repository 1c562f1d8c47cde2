//go:build linux

package lan

import (
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// Line is what a link does to packets, in each direction separately. The zero value passes everything at once.
type Line struct {
	Delay  time.Duration
	Loss   float64       // the fraction of packets that vanish at random
	Rate   int           // bits a second; 0: unlimited
	Buffer time.Duration // with Rate: a packet that would wait longer than this for its turn is dropped
}

// Usage is what one direction of a line has done so far.
type Usage struct {
	Bytes       int64 // sent, including those that were then lost at random
	LongestWait time.Duration
}

// queue is one direction of a line. Only one goroutine calls admit.
type queue struct {
	free        time.Time // when all that waits will have been sent
	bytes       atomic.Int64
	longestWait atomic.Int64
}

// admit says when a packet comes out of the line, if it does.
func (q *queue) admit(line Line, now time.Time, size int) (due time.Time, ok bool) {
	if line.Rate > 0 {
		wait := max(0, q.free.Sub(now))
		if wait > line.Buffer {
			return due, false
		}
		q.longestWait.Store(max(q.longestWait.Load(), int64(wait)))
		now = now.Add(wait + time.Duration(8*size)*time.Second/time.Duration(line.Rate))
		q.free = now
	}
	q.bytes.Add(int64(size))
	return now.Add(line.Delay), rand.Float64() >= line.Loss
}

func (q *queue) usage() Usage { return Usage{q.bytes.Load(), time.Duration(q.longestWait.Load())} }
