package queues

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/runtime/message"
)

// progressDelay is how long a packet may wait for the handler before the node hears that it has arrived.
const progressDelay = 250 * time.Millisecond

// feedProgress tells the node a subscriber's position where a report on the socket cannot. Such a report says that a
// packet is handled, so a request is needed for packets from the session, and for those that the handler is late for.
type feedProgress struct {
	port layer.Port
	send func(position message.FeedProgress, failed func()) // calls failed in another goroutine

	mu             sync.Mutex
	position, told message.FeedProgress
	arrived, done  uint64 // counts of packets
	owed           uint64 // the handling of the packets up to this count needs a request
	due            bool
	timing         bool
}

// current returns the position for a renewal, or nil without a feed.
func (x *feedProgress) current() *message.FeedProgress {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.position.Stream == 0 {
		return nil
	}
	return new(x.disclose())
}

// disclose returns the position for a request. The node then ignores reports of the packets so far. mu is held.
func (x *feedProgress) disclose() message.FeedProgress {
	x.owed = x.arrived
	return x.position
}

func (x *feedProgress) packetArrived(p *packet) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.position.Stream = p.Stream
	x.position.Next = p.Next
	x.arrived++
	if !p.Receipt.OnSocket() {
		x.owed = x.arrived
	}
	x.checkLater()
}

func (x *feedProgress) handled(delivery uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.position.Handled = delivery
	if x.done < x.owed {
		x.due = true
		x.checkLater()
	}
}

func (x *feedProgress) packetDone(p *packet) {
	p.Receipt.Report()
	x.mu.Lock()
	defer x.mu.Unlock()
	x.done++
	if x.done > x.owed || x.position.Handled == 0 {
		return
	}
	x.due = true
	if p.Receipt.Prompt {
		x.tell()
	} else {
		x.checkLater()
	}
}

// checkLater starts the timer. mu is held.
func (x *feedProgress) checkLater() {
	if !x.timing {
		x.timing = true
		expected := x.arrived
		x.port.After(progressDelay, func() { x.check(expected) })
	}
}

func (x *feedProgress) check(expected uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.timing = false
	if x.due || x.done < expected {
		x.tell()
	}
	if max(x.done, x.owed) < x.arrived {
		x.checkLater()
	}
}

// tell sends the position if it is new. mu is held.
func (x *feedProgress) tell() {
	x.due = false
	position := x.disclose()
	if position != x.told {
		x.told = position
		x.send(position, x.repeat)
	}
}

// repeat follows a request that has failed.
func (x *feedProgress) repeat() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.told = message.FeedProgress{}
	x.due = true
	x.checkLater()
}
