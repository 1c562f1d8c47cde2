package cluster

import (
	"errors"
	"sync"

	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/runtime/address"
)

// present is the value in tables of which only the keys matter.
const present = "1"

var errBacklog = errors.New("another node of the cluster is not keeping up; its subscribers missed this message")

// bus sends a publication once to each node that has subscribers.
type bus struct {
	local    engine.Bus
	interest *mesh.Table

	mu        sync.Mutex
	receivers map[subscription]struct{}
	counts    map[address.Address]int
}

type subscription struct {
	to       address.Address
	receiver engine.Receiver
}

func newBus(m *mesh.Mesh) *bus {
	b := &bus{
		local: engine.NewMemory(0), interest: m.Table(mesh.Subscriptions, nil),
		receivers: map[subscription]struct{}{}, counts: map[address.Address]int{},
	}
	m.Handle(mesh.Publication, func(_ *mesh.Peer, record []byte) {
		url, message := mesh.CutField(record)
		if to, err := address.Parse(url); err == nil {
			_, _ = b.local.Publish(to, message) // receivers count what they drop
		}
	})
	return b
}

// Local implements node.Cluster.
func (b *bus) Local() engine.Bus { return b.local }

// Subscribe implements engine.Bus. Other nodes know of it after Mesh.Sync.
func (b *bus) Subscribe(to address.Address, r engine.Receiver) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ok := b.receivers[subscription{to, r}]; ok {
		return nil
	}
	b.receivers[subscription{to, r}] = struct{}{}
	b.counts[to]++
	b.interest.Set(to.String(), present)
	return b.local.Subscribe(to, r)
}

// Unsubscribe implements engine.Bus.
func (b *bus) Unsubscribe(to address.Address, r engine.Receiver) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ok := b.receivers[subscription{to, r}]; !ok {
		return nil
	}
	delete(b.receivers, subscription{to, r})
	b.counts[to]--
	if b.counts[to] == 0 {
		delete(b.counts, to)
		b.interest.Set(to.String(), "")
	}
	return b.local.Unsubscribe(to, r)
}

// Publish implements engine.Bus. Another node counts as one receiver.
func (b *bus) Publish(to address.Address, message []byte) (taken int, err error) {
	taken, err = b.local.Publish(to, message)
	for _, row := range b.interest.Rows(to.String()) {
		if row.Peer.Send(mesh.Publication, mesh.Field(to.String()), message) {
			taken++
		} else if !row.Peer.Gone() {
			err = errBacklog
		}
	}
	return taken, err
}
