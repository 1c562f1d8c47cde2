package broker

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/budget"
)

// trimInterval is how often absent subscribers make way for the growth of other memory.
const trimInterval = time.Second

// cached is an absent client's queue, or a history.
type cached interface {
	cachedSize() int64
	// evict frees at least so many bytes, or all that it can.
	evict(bytes int64)
}

// absentees lists what the broker keeps for absent subscribers, and evicts the largest while they take too much memory.
type absentees struct {
	budget *budget.Budget
	size   atomic.Int64 // the sum of cachedSize

	mu     sync.Mutex // may be taken while the lock of a queue or a history is held
	owners map[cached]string
	timer  *time.Timer // runs trim; nil while nothing is cached
}

func (all *absentees) add(c cached, owner string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.timer == nil {
		all.owners = map[cached]string{}
		all.timer = time.AfterFunc(trimInterval, all.trim)
	}
	all.owners[c] = owner
}

func (all *absentees) remove(c cached) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.owners, c)
}

// overflows reports whether a member of that size must lose a message, because publishers are far ahead of trimming.
func (all *absentees) overflows(size int64) bool {
	excess := all.budget.Excess(budget.AbsentSubscribers)
	if excess == 0 {
		return false
	}
	average := all.hurry()
	return int64(excess) > all.budget.Limit()/32 && size >= average
}

// hurry has trim run now, and returns the average size of the members. The caller must be one of them.
func (all *absentees) hurry() (average int64) {
	all.mu.Lock()
	defer all.mu.Unlock()
	waited := all.timer.Stop()
	if waited {
		go all.trim()
	}
	return all.size.Load() / int64(len(all.owners))
}

func (all *absentees) trim() {
	if excess := all.budget.Excess(budget.AbsentSubscribers); excess > 0 {
		allowed := all.budget.UsedBy(budget.AbsentSubscribers) - int64(excess)
		all.shrinkTo(allowed - allowed/16) // or the next message would need another search
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if len(all.owners) > 0 {
		all.timer.Reset(trimInterval)
	} else {
		all.timer = nil
		all.owners = nil
	}
}

// shrinkTo ranks each member by its size together with that of its owner's smaller ones. So an owner with many small
// ones does not displace the others.
func (all *absentees) shrinkTo(bytes int64) {
	all.mu.Lock()
	owners := maps.Clone(all.owners)
	all.mu.Unlock()
	ranks := map[cached]int64{}
	for c := range owners {
		ranks[c] = c.cachedSize()
	}
	byRank := func(a, b cached) int { return cmp.Compare(ranks[a], ranks[b]) }
	members := slices.SortedFunc(maps.Keys(owners), byRank)
	totals := map[string]int64{}
	for _, c := range members {
		totals[owners[c]] += ranks[c]
		ranks[c] = totals[owners[c]]
	}
	slices.SortFunc(members, byRank)
	for _, c := range slices.Backward(members) {
		excess := all.budget.UsedBy(budget.AbsentSubscribers) - bytes
		if excess <= 0 {
			return
		}
		c.evict(excess)
	}
}
