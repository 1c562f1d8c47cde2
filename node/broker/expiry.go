package broker

import (
	"time"

	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/wallclock"
)

// sweepEvery is the minimum interval between the expiry sweeps that a full queue or a full disk triggers.
const sweepEvery = time.Second

// expiry drops a queue's expired messages.
type expiry struct {
	q        *queue
	expiring ranking[*Delivery] // the waiting messages and placeholders that have an expiry time, by that
	swept    time.Time
}

func newExpiry(q *queue) expiry { return expiry{q: q} }

// watch takes a message that has begun to wait, or a placeholder whose page has grown.
func (e *expiry) watch(d *Delivery) {
	switch expires := d.Message.Expires; {
	case !expires.IsZero():
		e.expiring.set(d, &d.expirySlot, steadyRank(expires))
	case d.page != nil && d.page.expires != 0:
		e.expiring.set(d, &d.expirySlot, rank{major: d.page.expires})
	}
}

func (e *expiry) forget(d *Delivery) { e.expiring.remove(&d.expirySlot) }

// steadyRank is the millisecond of a time, as pages have it, and the nanoseconds within that.
func steadyRank(t time.Time) rank {
	steady := wallclock.Steady(t)
	return rank{steady.UnixMilli(), uint64(steady.Nanosecond() % 1e6)}
}

func (e *expiry) sweepIfDue() {
	if now := time.Now(); now.Sub(e.swept) >= sweepEvery {
		e.sweep(now)
	}
}

// sweep drops the expired waiting messages, and returns how many.
func (e *expiry) sweep(now time.Time) (dropped int) {
	if len(e.expiring) == 0 {
		return 0
	}
	e.swept = now
	for due := steadyRank(now); len(e.expiring) > 0 && e.expiring[0].rank.compare(due) <= 0; {
		if d := e.expiring[0].item; d.page != nil {
			dropped += e.sweepPage(d, now)
		} else {
			e.q.backlog.evict(d, drops.Expired)
			dropped++
		}
	}
	return dropped
}

// sweepPage drops the expired descriptors of a placeholder, and returns how many. The others move to another page.
func (e *expiry) sweepPage(placeholder *Delivery, now time.Time) (dropped int) {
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
