package node

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
)

// An allocationTable maps each allocated address to its runtime, across all nodes of a cluster.
type allocationTable struct {
	shared *mesh.Table // maps an address to a runtime URL; nil without a cluster

	mu    sync.Mutex
	local map[address.Address]address.Address
}

func newAllocationTable(cluster *mesh.Mesh) *allocationTable {
	t := &allocationTable{local: map[address.Address]address.Address{}}
	if cluster != nil {
		t.shared = cluster.Table(mesh.Allocations, nil)
	}
	return t
}

// set assigns an address to a runtime, or frees the address if runtime is zero.
func (t *allocationTable) set(url, runtime address.Address) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.local[url] = runtime
	if runtime.IsZero() {
		delete(t.local, url)
	}
	if t.shared != nil {
		t.shared.Set(url.String(), runtime.String())
	}
}

// holder returns the runtime for which an address was allocated, or zero.
func (t *allocationTable) holder(url address.Address) address.Address {
	t.mu.Lock()
	defer t.mu.Unlock()
	runtime, here := t.local[url]
	if !here && t.shared != nil {
		for _, row := range t.shared.Rows(url.String()) {
			runtime, _ = address.Parse(row.Value)
		}
	}
	return runtime
}

type allocationBody struct {
	Scheme string `json:"scheme"`
	Value  struct {
		Number            *int     `json:"number"`
		AllocationKey     string   `json:"allocationKey"`
		ChildrenResources []string `json:"childrenResources"`
	} `json:"value"`
	Resource          string   `json:"resource"`
	ChildrenResources []string `json:"childrenResources"`
}

const allocateAtFirst = 5 // addresses allocated if the request gives no number, as in reTHINK

// allocate creates the requested number of random entity addresses for the session.
func (s *session) allocate(b *allocationBody) ([]address.Address, *refusal.Error) {
	number := allocateAtFirst
	if b.Value.Number != nil {
		number = *b.Value.Number
	}
	n := s.node
	limit := s.node.config.Limits.Allocations
	s.mu.Lock()
	defer s.mu.Unlock()
	if number < 1 || number > limit {
		return nil, refusal.New(400, fmt.Sprintf("body.value.number: must be from 1 to %d", limit))
	}
	if s.over {
		return nil, refusal.New(403, "the session has ended")
	}
	if len(s.allocated)+number > limit {
		return nil, refusal.TooManyNames(403, limit)
	}
	urls := make([]address.Address, number)
	for i := range urls {
		url, err := address.Parse(cmp.Or(b.Scheme, "hyperty") + "://" + n.config.Domain + "/" + newToken())
		if err != nil {
			return nil, refusal.BadField("body.scheme", err)
		}
		if url.Class() != address.Entity {
			return nil, refusal.New(400, "body.scheme: expected an entity scheme such as hyperty")
		}
		urls[i] = url
	}
	each := addressCost(urls[0]) + len(b.Value.AllocationKey)
	if err := n.config.Budget.Reserve(budget.Registry, number*each, len(s.allocated)*each); err != nil {
		return nil, refusal.OverLimit(503, err)
	}
	for _, url := range urls {
		s.allocated[url] = b.Value.AllocationKey
		n.allocations.set(url, s.route.url)
	}
	return urls, nil
}

// release frees the session's allocated addresses that the request names by URL or by allocation key.
func (s *session) release(b *allocationBody) *refusal.Error {
	urls := slices.Concat(b.ChildrenResources, b.Value.ChildrenResources)
	key := cmp.Or(b.Resource, b.Value.AllocationKey)
	if key == "" && len(urls) == 0 {
		return refusal.New(400, "body: expected resource or childrenResources")
	}
	wanted := make(map[address.Address]struct{}, len(urls))
	for _, text := range urls {
		url, err := address.Parse(text)
		if err != nil {
			return refusal.BadField("body.childrenResources", err)
		}
		wanted[url] = struct{}{}
	}
	n := s.node
	s.mu.Lock()
	defer s.mu.Unlock()
	for url, under := range s.allocated {
		if _, ok := wanted[url]; ok || key != "" && (under == key || url.String() == key) {
			n.config.Budget.Release(budget.Registry, addressCost(url)+len(under))
			delete(s.allocated, url)
			n.allocations.set(url, address.Address{})
		}
	}
	return nil
}
