package rooms

import (
	"slices"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/delivery"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/feed"
)

const (
	logWindow = 1 << 20 // limits the bytes in flight in one follower's feed
	// maxWaitingBytes of pages may wait for a packet, so that an entry need not wait for a round of the feeder to be
	// read, and for another to be sent. Beyond that the stream stays busy, and later entries share a page.
	maxWaitingBytes = 4 << 10
)

// A logFeed takes shared pages to a follower at the log's end. It implements feed.Source. logPusher.mu guards it.
type logFeed struct {
	feed.ItemWriter
	out     *feed.Feed
	stream  *logStream
	to      string
	waiting []push
	bytes   int // of waiting
}

// A push is a page with its number in one stream.
type push struct {
	page   *sharedPage
	number uint64
}

// add queues a page for a stream that is busy with it.
func (f *logFeed) add(page *sharedPage) {
	x := f.stream
	page.holders++
	f.waiting = append(f.waiting, push{page, x.next})
	f.bytes += page.item.Size()
	x.next++
	x.unsettled += page.item.Size()
	f.out.Schedule()
	if f.bytes < maxWaitingBytes {
		x.busy = false
		x.pusher.advance(x)
	}
}

func (f *logFeed) close() {
	release(f.waiting)
	f.waiting = nil
	for _, p := range f.out.InFlight() {
		release(pushesOf(p))
	}
	f.out.Close()
}

func release(pushes []push) {
	for _, one := range pushes {
		one.page.release()
	}
}

// onlyAwaitsReport reports whether all open pages were written to the socket. Repeating them would cost as much as
// the read with which a follower returns.
func (f *logFeed) onlyAwaitsReport() bool {
	written := 0
	for _, p := range f.out.InFlight() {
		if p.Path == feed.OverSocket {
			written += p.Size
		}
	}
	return !f.stream.busy && written == f.stream.unsettled
}

func pushesOf(p *feed.Packet) []push {
	pushes, _ := p.Content.([]push)
	return pushes
}

// Waiting implements feed.Source.
func (f *logFeed) Waiting() bool { return len(f.waiting) > 0 }

// Backlog implements feed.Source.
func (f *logFeed) Backlog() feed.Backlog {
	return feed.Backlog{Window: logWindow, Full: true, First: f.bytes, Bytes: f.bytes, More: f.Waiting()}
}

// Fill implements feed.Source.
func (f *logFeed) Fill(p *feed.Packet, _ feed.Limit) bool {
	if !f.Waiting() {
		return true
	}
	admitted := f.out.Admit(p, f.bytes)
	if !admitted {
		return false
	}
	p.Records = slices.Grow(p.Records, 2+len(f.waiting))
	for _, one := range f.waiting {
		f.Write(p, one.page.item, one.number, 0)
	}
	p.Content = f.waiting
	p.Lazy = true
	wasFull := f.bytes >= maxWaitingBytes
	f.waiting, f.bytes = nil, 0
	if wasFull {
		f.stream.busy = false
		f.stream.pusher.advance(f.stream)
	}
	return true
}

// Reserve implements feed.Source.
func (f *logFeed) Reserve(size int) bool {
	return f.stream.pusher.service.reserve(f.stream.runtime, size) == nil
}

// Release implements feed.Source.
func (f *logFeed) Release(size int) { f.stream.pusher.service.release(f.stream.runtime, size) }

// Post implements feed.Source. The client's session acknowledges a packet only when it is applied.
func (f *logFeed) Post(p *feed.Packet, more bool) {
	x := f.stream
	draft := host.Draft{From: x.from, To: f.to, Value: p.EncodeItems(x.reader)}
	draft.Internal = delivery.Options{Lazy: p.Lazy, Sliding: true, More: more, Done: p.Finish}
	if p.Path == feed.OverBulkLane {
		draft.Lane = roomwire.LogLane
	}
	x.pusher.runtime.Post(draft)
}

// Arrived implements feed.Source.
func (f *logFeed) Arrived(p *feed.Packet, _ bool) {
	release(pushesOf(p))
	f.stream.unsettled -= p.Size
	f.stream.pusher.advance(f.stream)
}

// Finished implements feed.Source.
func (f *logFeed) Finished(_ *feed.Packet, err error) {
	if err != nil {
		f.stream.pusher.lose(f.stream, err)
	}
}
