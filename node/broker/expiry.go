package broker

import (
	"time"

	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/wallclock"
)

// sweepEvery is the minimum interval between the expiry sweeps that a full queue or a full disk triggers. A sweep
// visits every waiting message.
const sweepEvery = time.Second

// expiry drops a queue's expired messages.
type expiry struct {
	q        *queue
	expiring int // waiting messages that have an expiry time
	swept    time.Time
}

func newExpiry(q *queue) expiry { return expiry{q: q} }

func (e *expiry) tally(expires bool, sign int) { e.expiring += sign * int(bit(expires)) }

func (e *expiry) sweepIfDue() {
	if now := time.Now(); now.Sub(e.swept) >= sweepEvery {
		e.sweep(now)
	}
}

// sweep drops the expired waiting messages, and returns how many.
func (e *expiry) sweep(now time.Time) (dropped int) {
	if e.expiring == 0 {
		return 0
	}
	e.swept = now
	for _, d := range e.q.backlog.all() {
		if d.page != nil {
			dropped += e.sweepPage(d, now)
		} else if d.Message.expired(now) {
			e.q.backlog.evict(d, drops.Expired)
			dropped++
		}
	}
	return dropped
}

// sweepPage drops the expired descriptors of a placeholder, and returns how many.
func (e *expiry) sweepPage(placeholder *Delivery, now time.Time) (dropped int) {
	if p := placeholder.page; p.expires == 0 || p.expires > wallclock.SteadyMilli(now) {
		return 0
	}
	for placeholder.page.count > 0 {
		if desc := placeholder.page.head(); desc.expired(now) {
			e.q.backlog.evict(placeholder, drops.Expired)
			dropped++
		} else {
			e.q.pager.repack(placeholder)
		}
	}
	return dropped
}
