package sessioncost

import (
	"slices"
	"sync"

	"github.com/hyroute/hyroute/internal/serving"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/session"
)

// Hooks returns the hooks with which a runtime charges its sessions, except for those in the prepaid lanes.
func Hooks(b *budget.Budget, prepaid ...string) serving.Hooks {
	return serving.Hooks{
		Prepaid: func(lane string) bool { return slices.Contains(prepaid, lane) },
		Charge: func(live, departed int) {
			b.Charge(budget.Clients, live)
			b.Charge(budget.DepartedClients, departed)
		},
		Excess: func() int { return b.Excess(budget.DepartedClients) },
	}
}

// Lanes pays for a service's lanes once for each client, however many of its subscriptions share them. The zero value
// is ready to use. It is safe for concurrent use.
type Lanes struct {
	mu      sync.Mutex
	holders map[address.Address]int // subscriptions by client
}

// Reserve reserves cost bytes for a subscription of a client, and the lanes too if it is that client's first. All calls
// must name the same budget and lanes.
func (l *Lanes) Reserve(b *budget.Budget, client address.Address, cost int, lanes []string) (release func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// addedCost is the cost of one subscription beyond those that are counted in l.holders.
	addedCost := func() int {
		if l.holders[client] > 0 {
			return cost
		}
		return cost + len(lanes)*session.SessionCost
	}
	err = b.Reserve(budget.Subscriptions, addedCost(), l.holders[client]*cost)
	if err != nil {
		return nil, err
	}
	l.count(client, 1)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.count(client, -1)
		b.Release(budget.Subscriptions, addedCost())
	}, nil
}

func (l *Lanes) count(client address.Address, change int) {
	if l.holders == nil {
		l.holders = map[address.Address]int{}
	}
	l.holders[client] += change
	if l.holders[client] == 0 {
		delete(l.holders, client)
	}
}
