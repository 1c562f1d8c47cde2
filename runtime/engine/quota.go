package engine

import "github.com/hyroute/hyroute/runtime/address"

// Numbers.Waiting, Numbers.WaitingBytes and Numbers.Handed apply to each receiving address. The limits for all
// addresses together are these multiples of them.
const (
	totalWaitingFactor = 4
	totalBytesFactor   = 12
	totalHandedFactor  = 10
)

// quota tracks how much of a sendQueue each receiving address uses. Large messages have a separate budget, so that they
// leave room for small ones. Responses also have a separate budget.
type quota struct {
	limits *Numbers
	used   map[quotaKey]usage
}

type quotaKey struct {
	to              address.Address
	large, response bool
}

type usage struct{ messages, bytes int }

// begin starts tracking a queue, unless it is already tracked.
func (q *quota) begin(limits *Numbers, queued []*message) {
	if q.used == nil {
		q.limits = limits
		q.used = map[quotaKey]usage{}
		for _, m := range queued {
			q.count(m, +1)
		}
	}
}

func (q *quota) key(m *message) quotaKey {
	return quotaKey{m.to, m.size > q.limits.WaitingBytes/4, m.response}
}

// allows reports whether m fits into its budget. An unused budget accepts one message of any size.
func (q *quota) allows(m *message) bool {
	u := q.used[q.key(m)]
	return u.messages == 0 || u.messages < q.limits.Waiting && u.bytes+m.size <= q.limits.WaitingBytes
}

// count adds (sign +1) or removes (sign -1) a message. It does nothing until begin has been called.
func (q *quota) count(m *message, sign int) {
	if q.used == nil {
		return
	}
	key := q.key(m)
	if u := q.used[key]; u.messages+sign == 0 {
		delete(q.used, key)
	} else {
		q.used[key] = usage{u.messages + sign, u.bytes + sign*m.size}
	}
}
