package sessioncost

import (
	"slices"
	"sync"

	"github.com/hyroute/hyroute/internal/serving"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/address"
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

// A Price says what a service charges for its kind of subscription.
type Price struct {
	Kind  budget.Kind
	Each  int      // bytes for each subscription
	Lanes []string // charged once for each client, however many subscriptions share them
}

// added returns the cost of one more subscription for a client that has so many.
func (p Price) added(held int) int {
	if held > 0 {
		return p.Each
	}
	return p.Each + len(p.Lanes)*serving.SessionCost
}

// Subscribers counts the subscriptions of each client at one Price. The zero value is ready to use. It is safe for
// concurrent use.
type Subscribers struct {
	mu   sync.Mutex
	held map[address.Address]int
}

// Reserve reserves the memory for a subscription of a client.
func (s *Subscribers) Reserve(b *budget.Budget, client address.Address, price Price) (release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.held[client]
	err = b.Reserve(price.Kind, price.added(held), held*price.Each)
	if err != nil {
		return nil, err
	}
	if s.held == nil {
		s.held = map[address.Address]int{}
	}
	s.held[client]++
	return func() { s.release(b, client, price) }, nil
}

func (s *Subscribers) release(b *budget.Budget, client address.Address, price Price) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held[client]--
	b.Release(price.Kind, price.added(s.held[client]))
	if s.held[client] == 0 {
		delete(s.held, client)
	}
}
