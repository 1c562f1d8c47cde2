package rooms

import (
	"slices"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/delivery"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/feed"
)

// logWindow limits the bytes in flight in one follower's feed.
const logWindow = 1 << 20

// A logFeed takes shared pages to a follower at the log's end. It implements feed.Source. At most one page waits, so
// entries share a page while the link is busy. logPusher.mu guards it.
type logFeed struct {
	feed.ItemWriter
	out    *feed.Feed
	stream *logStream
	to     string
	page   *sharedPage
	push   uint64 // the number of that page
}

func (f *logFeed) add(page *sharedPage) {
	x := f.stream
	page.holders++
	f.page = page
	f.push = x.next
	x.next++
	x.unsettled += page.item.Size()
	f.out.Schedule()
}

func (f *logFeed) close() {
	f.page.release()
	f.page = nil
	for _, p := range f.out.InFlight() {
		pageOf(p).release()
	}
	f.out.Close()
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

func pageOf(p *feed.Packet) *sharedPage {
	page, _ := p.Content.(*sharedPage)
	return page
}

// Waiting implements feed.Source.
func (f *logFeed) Waiting() bool { return f.page != nil }

// Backlog implements feed.Source.
func (f *logFeed) Backlog() feed.Backlog {
	b := feed.Backlog{Window: logWindow, Full: true}
	if f.page != nil {
		b.First = f.page.item.Size()
		b.Bytes = b.First
		b.More = true
	}
	return b
}

// Fill implements feed.Source.
func (f *logFeed) Fill(p *feed.Packet, _ feed.Limit) bool {
	if f.page == nil {
		return true
	}
	admitted := f.out.Admit(p, f.page.item.Size())
	if !admitted {
		return false
	}
	p.Records = slices.Grow(p.Records, 3)
	f.Write(p, f.page.item, f.push, 0)
	p.Content = f.page
	p.Lazy = true
	f.page = nil
	f.stream.busy = false
	f.stream.pusher.advance(f.stream)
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
	pageOf(p).release()
	f.stream.unsettled -= p.Size
	f.stream.pusher.advance(f.stream)
}

// Finished implements feed.Source.
func (f *logFeed) Finished(_ *feed.Packet, err error) {
	if err != nil {
		f.stream.pusher.lose(f.stream, err)
	}
}
