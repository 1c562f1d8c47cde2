package roomlog

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// charges maps each storage quota to the bytes charged to it.
type charges map[journal.QuotaKey]int

func (c charges) add(more charges) {
	for a, bytes := range more {
		c[a] += bytes
	}
}

func (c charges) total() (sum int) {
	for _, bytes := range c {
		sum += bytes
	}
	return sum
}

// keys lists the quotas with a nonzero charge, in a deterministic order.
func (c charges) keys() []journal.QuotaKey {
	paying := slices.DeleteFunc(slices.Collect(maps.Keys(c)), func(a journal.QuotaKey) bool { return c[a] == 0 })
	rank := map[bool]int{true: 1}
	slices.SortFunc(paying, func(a, b journal.QuotaKey) int {
		return cmp.Or(strings.Compare(a.User, b.User), rank[a.ForOthers]-rank[b.ForOthers])
	})
	return paying
}

// othersPart returns how many of the bytes that a request adds are not the sender's own.
func othersPart(q *roomwire.LogRequest, bytes int) int {
	if q.Own == nil {
		return 0
	}
	return bytes - min(max(*q.Own, 0), bytes)
}

func split(user string, bytes, forOthers int) charges {
	return charges{{User: user}: bytes - forOthers, {User: user, ForOthers: true}: forOthers}
}

// divide returns the charges for a snapshot of the given size. The users who were charged for the data that it replaces
// are still charged, but never more than before. The sender is charged for the rest, and for the bytes that it declares
// as new.
func divide(q *roomwire.LogRequest, sender string, bytes int, paid charges) charges {
	result := charges{}
	left := min(bytes-min(max(q.Added, 0), bytes), paid.total())
	assign := func(a journal.QuotaKey, n int) int {
		n = max(min(n, paid[a]-result[a], left), 0)
		result[a] += n
		left -= n
		return n
	}
	for _, user := range slices.Sorted(maps.Keys(q.Payers)) {
		forOthers := assign(journal.QuotaKey{User: user, ForOthers: true}, q.Payers[user])
		assign(journal.QuotaKey{User: user}, q.Payers[user]-forOthers)
	}
	if left > 0 {
		part := float64(left) / float64(paid.total()-result.total())
		for _, a := range paid.keys() {
			assign(a, int(math.Ceil(part*float64(paid[a]-result[a]))))
		}
	}
	rest := bytes - result.total()
	result.add(split(sender, rest, othersPart(q, rest)))
	return result
}
