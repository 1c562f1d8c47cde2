package journal

import (
	"math"
	"sync"
	"sync/atomic"
)

// A QuotaKey identifies the quota that stored bytes count against. The messages that a user has sent and those that
// wait for the user as a Receiver are counted separately, so that the user's own backlog does not block the user's
// subscriptions. Nothing is counted if User is empty.
type QuotaKey struct {
	User     string
	Receiver bool
	// ForOthers selects the quota for edits that a user stores in a room's log on behalf of others. The node cannot
	// verify their authors, so these edits need a limit, but they must not use up the user's own quota.
	ForOthers bool
}

// A Usage counts the bytes stored under one quota. A nil Usage counts nothing.
type Usage struct {
	QuotaKey
	bytes atomic.Int64 // far below zero once Sweep has removed the Usage from its Quotas
}

// Release gives back n bytes.
func (u *Usage) Release(n int) {
	if u != nil {
		u.bytes.Add(-int64(n))
	}
}

// Quotas counts storage by user, even without a limit, because a configuration reload may set one. The counts are not
// stored: restoring the entries counts them again.
type Quotas struct {
	all   sync.Map // *Usage by QuotaKey
	limit atomic.Pointer[func(user string) int]
}

// SetLimit sets how many bytes each user may store; limit returns 0 for no limit.
func (q *Quotas) SetLimit(limit func(user string) int) { q.limit.Store(&limit) }

// Limit returns how many bytes a user may store under each of its quotas, or 0 for no limit.
func (q *Quotas) Limit(user string) int {
	if limitOf := q.limit.Load(); limitOf != nil {
		return (*limitOf)(user)
	}
	return 0
}

// find returns a quota's usage, or nil. recent is an earlier result for any quota, which saves the lookup.
func (q *Quotas) find(p QuotaKey, recent *Usage) *Usage {
	if p.User == "" {
		return nil
	}
	if recent != nil && recent.QuotaKey == p && recent.bytes.Load() >= 0 {
		return recent
	}
	found, _ := q.all.Load(p)
	u, _ := found.(*Usage)
	return u
}

// Used returns the bytes stored under a quota. recent is as in Request.Usage.
func (q *Quotas) Used(p QuotaKey, recent *Usage) int {
	if u := q.find(p, recent); u != nil {
		return int(min(max(u.bytes.Load(), 0), math.MaxInt))
	}
	return 0
}

// exceeded returns the limit that n more bytes would exceed, or 0. Concurrent senders can each overshoot it once.
func (q *Quotas) exceeded(p QuotaKey, n int, recent *Usage) int {
	if p.User == "" || n <= 0 {
		return 0
	}
	if limit := q.Limit(p.User); limit > 0 && n > limit-q.Used(p, recent) {
		return limit
	}
	return 0
}

// Charge counts n bytes, even beyond the quota, and returns the Usage on which to release them. recent is as in
// Request.Usage.
func (q *Quotas) Charge(p QuotaKey, n int, recent *Usage) *Usage {
	if p.User == "" {
		return nil
	}
	for u := q.find(p, recent); ; u = nil {
		if u == nil {
			found, _ := q.all.LoadOrStore(p, &Usage{QuotaKey: p})
			u = found.(*Usage)
		}
		if u.bytes.Add(int64(n)) >= 0 {
			return u
		}
		q.all.CompareAndDelete(p, u)
	}
}

// Sweep forgets the users that store nothing.
func (q *Quotas) Sweep() {
	for p, u := range q.all.Range {
		if u.(*Usage).bytes.CompareAndSwap(0, math.MinInt64/2) {
			q.all.CompareAndDelete(p, u)
		}
	}
}

// Totals returns the stored bytes of every quota that is in use.
func (q *Quotas) Totals() map[QuotaKey]int {
	totals := map[QuotaKey]int{}
	for p, u := range q.all.Range {
		if n := u.(*Usage).bytes.Load(); n != 0 && n > math.MinInt64/4 {
			totals[p.(QuotaKey)] = int(n)
		}
	}
	return totals
}
