package rooms

import (
	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/runtime/address"
)

// maxLazyBytes is how much of a stream may wait for a late acknowledgement. A path's first limit is twice that, and
// grows only through prompt ones.
const maxLazyBytes = 4 << 10

// A logStream sends one reader the pages of a log. It reads the next page when the previous one has left the session's
// queue, so the session's flow control sets the pace, and entries share a page while the link is busy.
type logStream struct {
	pusher  *logPusher
	release func() // frees its part of the memory budget
	runtime address.Address
	room    string
	reader  uint64
	from    string
	first   uint64   // the number of the first page
	feed    *logFeed // nil unless the reader follows the log, and can take a feed
	appends *logCall // what the reader's short appends stand for; nil unless it has named a writer

	// These fields belong to sendPage or a sharedRead, whichever has made the stream busy.
	call      *logCall            // nil once the first page has answered it
	request   roomwire.LogRequest // for the next page
	told      logState
	permitted permissionBasis // of the last check that has passed

	// logPusher.mu guards these fields.
	next      uint64 // the number of the next page; changed only while busy
	sent      uint64 // the index that the last page has reached
	due       bool   // the log may have more for the reader
	busy      bool   // a page is being read, or waits in the session's queue, or the feed is full
	unsettled int    // bytes of the pages whose delivery is open
	away      bool   // the reader has not asked since its socket ended
	current   bool   // the last page has reached the log's end
	finished  bool
	removed   bool
}

// A logState is what a page says of its log. A follower gets a page without entries only if this has changed.
type logState struct {
	info      roomwire.LogSummary
	unchecked uint64
	reached   uint64
	trimmed   uint64
}

func stateOf(page *roomwire.LogAnswer) logState {
	return logState{page.Info, page.Unchecked, page.Reached, page.Trimmed}
}

// follow moves the feed to the reader's connection. logPusher.mu is held.
func (x *logStream) follow(socketMode string) {
	if x.feed != nil {
		x.feed.out.Connection().Refresh()
		x.feed.out.Follow(socketMode)
	}
}

// checkPermission reports whether the reader may still read.
func (x *logStream) checkPermission() bool {
	g := x.pusher.service.gate
	basis := g.basisOf(x.runtime)
	if basis.login == nil || basis != x.permitted && g.mayRead(basis.login, x.room) != nil {
		return false
	}
	x.permitted = basis
	return true
}

// takeShared sends a page in the feed, unless it says nothing new. logPusher.mu is held.
func (x *logStream) takeShared(page *sharedPage) {
	if page.state == x.told {
		x.busy = false
		x.pusher.advance(x)
		return
	}
	x.told = page.state
	x.request.LogPosition = roomwire.LogPosition{Run: page.run, Index: page.state.reached}
	x.sent = page.state.reached
	x.current = page.atEnd
	x.due = x.due || !x.current
	x.feed.add(page)
}

func (x *logStream) sendPage() {
	service := x.pusher.service
	page, err := service.readStored(x.runtime, &x.request)
	state := stateOf(&page.LogAnswer)
	switch {
	case err != nil && x.call != nil:
		x.call.reply(roomwire.LogAnswer{}, nil, err)
	case err != nil: // the reader asks again, and gets the error if it lasts
		x.post(storedPage{LogAnswer: roomwire.LogAnswer{Empty: true}, held: page.held}, false)
		return
	case state != x.told || x.call != nil:
		x.told = state
		continues := x.moveOver(&page.LogAnswer)
		x.post(page, continues)
		return
	}
	service.release(x.runtime, page.held)
	x.pusher.update(x, func() {
		x.busy = false
		x.finished = err != nil
	})
}

// moveOver makes the request that the reader would send after a page. It reports false if there is none, or if only the
// reader can tell: after a snapshot, and after a gap that makes a live reader need the marks again.
func (x *logStream) moveOver(page *roomwire.LogAnswer) (continues bool) {
	q := &x.request
	losesMarks := q.Follow && !q.Marks && q.Last == 0 && page.Index > q.Index
	atEnd := page.Reached >= page.End
	q.LogPosition = roomwire.LogPosition{Run: page.Run, Index: page.Reached}
	q.Last = 0
	q.Marks = q.Marks && !atEnd
	if !q.Follow {
		q.Until = page.End
	}
	return page.Snapshot == 0 && !losesMarks && (q.Follow || !atEnd)
}

// post sends a page as the answer to the reader's request, or else as a push.
func (x *logStream) post(page storedPage, continues bool) {
	page.Push = x.next
	page.Reader = x.reader
	if continues {
		page.Next = page.Push + 1
	}
	value := roomwire.EncodeLogMessage(page.LogAnswer, page.payload)
	draft := host.Draft{From: x.from, To: x.request.Sender, Value: value, Lane: laneOf(len(value))}
	options := &draft.Internal
	options.Sliding = true
	options.Left, options.Done = x.track(len(value), page.held)
	x.pusher.update(x, func() {
		x.next++
		x.sent = page.Reached
		x.unsettled += len(value)
		x.finished = !continues
		x.current = page.Reached >= page.End
		x.due = x.due || !x.current
		options.Lazy = x.unsettled <= maxLazyBytes
	})
	if call := x.call; call != nil {
		x.call = nil
		call.message.ReplyDraft(200, draft)
	} else {
		x.pusher.runtime.Post(draft)
	}
}

// track returns the callbacks for a page of this size, for which held bytes are reserved.
func (x *logStream) track(size, held int) (left func(whole bool), done func(error)) {
	queued := true
	dequeue := func() {
		if queued {
			queued = false
			x.busy = false
		}
	}
	left = func(whole bool) {
		if whole {
			x.pusher.update(x, dequeue)
		}
	}
	done = func(err error) {
		x.pusher.service.release(x.runtime, held)
		x.pusher.update(x, func() {
			dequeue()
			x.unsettled -= size
			if err != nil {
				x.pusher.lose(x, err)
			}
		})
	}
	return left, done
}
