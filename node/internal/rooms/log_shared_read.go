package rooms

import (
	"errors"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/feed"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
)

// maxSharedPage is the size beyond which a follower is catching up, and gets its pages in the session.
const maxSharedPage = 64 << 10

var errNotShared = errors.New("the page is too large to share")

// A sharedPage is a page for all followers that are at the same position.
type sharedPage struct {
	item    *feed.Item // nil if each follower must read for itself
	run     uint64
	state   logState
	atEnd   bool
	budget  *budget.Budget
	charged int
	holders int // guarded by logPusher.mu
}

// release drops one reference.
func (page *sharedPage) release() {
	page.holders--
	if page.holders == 0 {
		page.budget.Release(budget.Buffers, page.charged)
	}
}

// A pageKey identifies the followers that get the same page.
type pageKey struct {
	roomwire.LogPosition
	check string
}

// A sharedRead serves the followers of one log that have a feed and were at its end. It exists while any is due.
type sharedRead struct {
	pusher *logPusher
	room   string
	due    []*logStream // guarded by logPusher.mu
}

func (r *sharedRead) run() {
	for streams := r.take(); len(streams) > 0; streams = r.take() {
		r.serve(streams)
	}
}

func (r *sharedRead) take() []*logStream {
	p := r.pusher
	p.mu.Lock()
	defer p.mu.Unlock()
	streams := r.due
	r.due = nil
	if len(streams) == 0 {
		delete(p.reads, r.room)
	}
	for _, x := range streams {
		x.due = false // the read that follows sees all changes so far
	}
	return streams
}

func (r *sharedRead) serve(streams []*logStream) {
	p := r.pusher
	store := p.service.temporary.storeOf(r.room)
	byKey := map[pageKey]*sharedPage{}
	pages := make([]*sharedPage, len(streams)) // nil for a follower that has lost its permission
	for i, x := range streams {
		key := pageKey{x.request.LogPosition, x.request.Check}
		pages[i] = byKey[key]
		if pages[i] == nil {
			pages[i] = r.read(store, key)
			byKey[key] = pages[i]
		}
		permitted := x.checkPermission()
		if !permitted {
			pages[i] = nil
		}
	}
	err := awaitSync(store)
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, x := range streams {
		switch page := pages[i]; {
		case x.removed:
		case err != nil || page == nil || page.item == nil:
			go x.sendPage()
		default:
			x.takeShared(page)
		}
	}
	for _, page := range byKey {
		page.release()
	}
}

// read returns the page after a position. It has an item only if it simply continues from there.
func (r *sharedRead) read(store *roomlog.Store, key pageKey) *sharedPage {
	page := &sharedPage{budget: r.pusher.service.budget, holders: 1}
	q := roomwire.LogRequest{Do: roomwire.LogRead, Room: r.room, Check: key.check, LogPosition: key.LogPosition}
	answer, payload, err := store.Read(&q, page.reserve)
	continues := answer.Index == key.Index && answer.Snapshot == 0
	if err != nil || !continues {
		return page
	}
	page.item = feed.NewItem(roomwire.EncodeFeedPage(answer, payload))
	page.run = answer.Run
	page.state = stateOf(&answer)
	page.atEnd = answer.Reached >= answer.End
	return page
}

func (page *sharedPage) reserve(bytes int) error {
	if bytes > maxSharedPage {
		return errNotShared
	}
	err := page.budget.Reserve(budget.Buffers, answerCost+bytes, 0)
	if err == nil {
		page.charged += answerCost + bytes
	}
	return err
}
