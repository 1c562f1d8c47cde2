package rooms

import (
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/feed"
)

// An unorderedWindow keeps a feed's unordered values in its queue, where newer ones replace them, while more than about
// a round trip's worth is in flight. It also notes when they would wait behind a backlog.
type unorderedWindow struct {
	window  pacing.ValueWindow[feed.Packet]
	backlog uint64 // the order of the entry that ends the feed's backlog; 0 without one
}

func (e *entry) isUnordered() bool { return e.batch.Unordered }
func (e *entry) isOrdered() bool   { return !e.batch.Unordered }

// queued follows each entry that the feed has queued.
func (w *unorderedWindow) queued(f *memberFeed, e *entry) {
	switch {
	case e.isUnordered() && w.backlog != 0:
		f.member.early.add(f.member, earlySlot{e.sender.number, e.batch.Slot()}, e.record)
	case e.isOrdered() && f.queue.bytes+f.out.PromptBytes() > roomwire.MaxLazyBytes:
		w.backlog = e.order
	}
}

// full reports whether all that the feed has queued must wait.
func (w *unorderedWindow) full(f *memberFeed) bool {
	if !w.window.Full(time.Now) {
		return false
	}
	return !slices.ContainsFunc(f.queue.entries, (*entry).isOrdered)
}

// sending makes a packet prompt if it is to be timed.
func (w *unorderedWindow) sending(f *memberFeed, p *feed.Packet) {
	if w.window.Timed != nil || !slices.ContainsFunc(entriesOf(p), (*entry).isUnordered) {
		return
	}
	if time.Since(w.window.SentAt) >= pacing.ValueSlack {
		w.window.Start(p, time.Now(), len(f.out.InFlight()) == 0)
		p.Lazy = false
	}
}

func (w *unorderedWindow) acknowledged(p *feed.Packet) {
	w.window.Finish(p, time.Now)
	entries := entriesOf(p)
	if n := len(entries); n > 0 && entries[n-1].order >= w.backlog {
		w.backlog = 0
	}
}
