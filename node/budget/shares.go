package budget

import "math/bits"

// Percentages of the limit.
const (
	// trafficPercent is kept for traffic beyond the idle state, as far as the limit allows.
	trafficPercent = 25
	// The smallest holder may take all idle state up to these shares, less 5% of them. Subscriptions are refused first,
	// so that a crowd of subscribers leaves room for other clients and their queues.
	subscriptionsPercent = 75
	idlePercent          = 85
	// Caches make way once they and all else exceed cachePercent. Large holders are refused from there on.
	cachePercent = 70
)

// admits reports whether a holder, which would then have size bytes, may add n bytes to those that are used.
func (b *Budget) admits(kind Kind, used, n int64, size int) bool {
	limit := b.limit.Load()
	total := used + n
	if kind != Messages && kind != Retained {
		total -= b.remainingOverdraft()
	}
	if size <= 64<<10 && b.byKind[kind].Load() < limit/40 { // this kind did not cause the shortage
		return total <= limit
	}
	permille := permilleFor(size)
	if kind.isIdleState() && b.idle.Load()+n > b.idleLimit(kind, permille) {
		return false
	}
	if kind == Clients {
		permille += 25 // consumers must reach a backlog that has filled the budget
	}
	return total <= b.level(permille)
}

// permilleFor returns how full the budget may be for a holder of the given size: 95% below 4 KiB, and 2.5 points less
// for each doubling, down to 70% from 2 MiB.
func permilleFor(size int) int64 {
	doublings := min(bits.Len(uint(size)>>12), 10)
	return int64(950 - 25*doublings)
}

// idleLimit returns how much idle state there may be for a holder. The kinds that a durable node stores get no
// overdraft, or they could grow with each restart.
func (b *Budget) idleLimit(kind Kind, permille int64) int64 {
	percent := share(b.Limit(), permille) / 100
	switch kind {
	case Subscriptions:
		return subscriptionsPercent * percent
	case Addresses:
		return idlePercent * percent
	}
	return idlePercent*percent + b.remainingOverdraft()
}

// level returns the usage at which the budget counts as so many thousandths full. If idle state takes most of the
// budget, that is measured in the part that is kept for traffic.
func (b *Budget) level(permille int64) int64 {
	limit := b.limit.Load()
	idle := min(b.idle.Load(), limit)
	traffic := min(limit/100*trafficPercent, limit-idle)
	return max(share(limit, permille), idle+share(traffic, permille))
}

// share returns so many thousandths of n, without overflow.
func share(n, permille int64) int64 { return n/1000*permille + n%1000*permille/1000 }

// Above reports whether the budget is fuller than the given percentage.
func (b *Budget) Above(percent int64) bool { return b != nil && b.Used() > b.level(10*percent) }

// IdleState returns the part of Used that clients hold even while they send and receive nothing.
func (b *Budget) IdleState() int64 {
	if b == nil {
		return 0
	}
	return b.idle.Load()
}

// Cached returns the bytes of the caches, which Used leaves out.
func (b *Budget) Cached() int64 {
	return b.UsedBy(DepartedClients) + b.UsedBy(OfflineNames) + b.UsedBy(AbsentSubscribers)
}

// Excess returns how many bytes a cache must free. Absent subscribers get the unused memory up to an eighth of the
// limit. Each other cache gets half of the rest, up to a quarter of the limit. A cache always gets a 64th, so that a
// full node still knows the clients that have just left.
func (b *Budget) Excess(cache Kind) int {
	unused := b.Limit()/100*cachePercent - b.Used()
	allowed := min(unused, b.Limit()/8)
	if cache != AbsentSubscribers {
		allowed = min((unused-b.UsedBy(AbsentSubscribers))/2, b.Limit()/4)
	}
	return int(max(b.UsedBy(cache)-max(allowed, b.Limit()/64), 0))
}
