package stored

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// openingLifetime is for how long the answer that opened a log may stand in for a read.
const openingLifetime = time.Second

// An opening keeps the last entries that came with the opening of a log, for its first reader.
type opening struct {
	now func() time.Time

	mu       sync.Mutex
	request  roomwire.LogRequest
	page     *page
	received time.Time
}

func (o *opening) keep(q roomwire.LogRequest, p *page) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.request = q
	o.page = p
	o.received = o.now()
}

// drop is for a change of the log, which a later read must show.
func (o *opening) drop() { o.take(roomwire.LogRequest{}) }

// take returns the page if it answers the request. Later calls return nil.
func (o *opening) take(q roomwire.LogRequest) *page {
	o.mu.Lock()
	defer o.mu.Unlock()
	p := o.page
	o.page = nil
	if p == nil || q.Last != o.request.Last || q.Run != 0 || o.now().Sub(o.received) > openingLifetime {
		return nil
	}
	return p
}
