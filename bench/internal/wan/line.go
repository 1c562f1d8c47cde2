//go:build linux

package wan

import (
	"io"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	mtu = 1500
	// maxQueue is the buffer before the rate limit. Packets that would wait longer are dropped.
	maxQueue = 100 * time.Millisecond
)

// Link describes the path from one client to the other.
type Link struct {
	RoundTrip time.Duration
	// Loss is the share of packets dropped in each direction. They are evenly spaced, so that short runs are comparable.
	Loss   float64
	Random bool    // losses are independent instead
	Mbit   float64 // per second; 0 is unlimited
	// Shared makes that rate the limit for all that a device sends, as a client's uplink is for both of its paths.
	Shared bool
}

// line is one direction between two devices.
type line struct {
	share   float64 // of the link's delay and loss
	packets chan *packet
	free    time.Time  // when the rate limit has passed all earlier packets
	uplink  *time.Time // the same for all lines from the device
	owed    float64    // losses
}

type packet struct {
	due   time.Time
	bytes []byte
}

var packets = sync.Pool{New: func() any { return &packet{bytes: make([]byte, mtu)} }}

func newLine(half bool) *line {
	l := &line{share: 1, packets: make(chan *packet, 1<<15)}
	if half {
		l.share = 0.5
	}
	return l
}

func (l *line) send(link Link, bytes []byte) {
	if due, ok := l.schedule(link, time.Now(), len(bytes)); ok {
		p := packets.Get().(*packet)
		p.due, p.bytes = due, append(p.bytes[:0], bytes...)
		l.packets <- p
	}
}

// schedule returns when a packet arrives, or false if it is lost.
func (l *line) schedule(link Link, now time.Time, size int) (time.Time, bool) {
	if !link.Random {
		l.owed += link.Loss * l.share
	} else if rand.Float64() < link.Loss*l.share {
		l.owed++
	}
	if l.owed >= 1 {
		l.owed--
		return now, false
	}
	free := &l.free
	if link.Shared {
		free = l.uplink
	}
	if free.Before(now) {
		*free = now
	} else if free.Sub(now) > maxQueue {
		return now, false
	}
	if link.Mbit > 0 {
		*free = free.Add(time.Duration(float64(size) * 8000 / link.Mbit))
	}
	return free.Add(time.Duration(float64(link.RoundTrip) / 2 * l.share)), true
}

func (l *line) deliver(device io.Writer) {
	for p := range l.packets {
		if wait := time.Until(p.due); wait > 0 {
			time.Sleep(max(wait, 500*time.Microsecond)) // waking for each packet would cost a core
		}
		device.Write(p.bytes) // a failure is one more lost packet
		packets.Put(p)
	}
}
