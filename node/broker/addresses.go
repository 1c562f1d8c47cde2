package broker

import (
	"iter"
	"maps"
	"sync/atomic"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// addressKey identifies an address.
type addressKey struct {
	name      string
	routing   address.Routing
	temporary bool
}

func keyOf(d address.Destination) addressKey { return addressKey{d.Name, d.Routing, d.Temporary} }

// addressState is an existing address.
type addressState struct {
	address.Destination
	settings *Settings // replaced, never modified: publishers read it without the lock
	lasting  bool
	user     string            // the owner of a temporary address
	used     atomic.Bool       // whether the address was used since the last sweep
	queue    *queue            // nil for a topic
	queues   map[string]*queue // the named queues, as in address::queue
	retained *retainedMessage
	entry    *journal.Entry
}

// autoCreated reports whether the address was auto-created by a client's use, so that a sweep may delete it.
func (addr *addressState) autoCreated() bool { return !addr.lasting && !addr.Temporary }
func (addr *addressState) cost() int         { return addressOverhead + 2*nameCost(addr.Destination) }

func (addr *addressState) configure(s Settings) {
	s = s.withDefaults()
	addr.settings = &s
}

// An addressTable holds the existing addresses. Its methods require the broker's lock, unless they say otherwise.
type addressTable struct {
	byKey    map[addressKey]*addressState
	settings func(name string) Settings // nil until Configure
	changes  atomic.Uint64
}

func (t *addressTable) find(d address.Destination) *addressState { return t.byKey[keyOf(d)] }
func (t *addressTable) all() iter.Seq[*addressState]             { return maps.Values(t.byKey) }
func (t *addressTable) count() int                               { return len(t.byKey) }
func (t *addressTable) version() uint64                          { return t.changes.Load() } // needs no lock

// configured returns the configured settings for a name, or otherwise if Configure was never called.
func (t *addressTable) configured(name string, otherwise Settings) Settings {
	if t.settings == nil {
		return otherwise
	}
	return t.settings(name)
}

func (t *addressTable) configure(settings func(name string) Settings) {
	t.settings = settings
	for _, addr := range t.byKey {
		addr.configure(settings(addr.Name))
		if addr.queue != nil {
			addr.queue.capacity.configure(*addr.settings)
		}
		for _, q := range addr.queues {
			q.capacity.configure(*addr.settings)
		}
	}
}

// topicSettings returns the settings that a topic imposes on subscriptions, or nil if they use their own.
func (t *addressTable) topicSettings(addr *addressState) *Settings {
	if addr == nil || t.settings == nil {
		return nil
	}
	return addr.settings
}

// settingsByName is topicSettings for a topic that may have been swept.
func (t *addressTable) settingsByName(name string) *Settings {
	if t.settings == nil {
		return nil
	}
	return new(t.settings(name).withDefaults())
}

// settingsOfTopic is topicSettings for a topic that may not exist in this broker.
func (t *addressTable) settingsOfTopic(topic address.Destination) *Settings {
	if addr := t.find(topic); addr != nil {
		return t.topicSettings(addr)
	}
	return t.settingsByName(topic.Name)
}

// lookup finds an address and marks it as used. The queue is nil for a topic.
func (t *addressTable) lookup(d address.Destination) (*addressState, *queue, error) {
	addr := t.find(d)
	if addr == nil || d.Queue != "" && addr.queues[d.Queue] == nil {
		return nil, nil, ErrNoAddress
	}
	if !addr.used.Load() {
		addr.used.Store(true)
	}
	if d.Queue != "" {
		return addr, addr.queues[d.Queue], nil
	}
	return addr, addr.queue, nil
}

func (t *addressTable) put(addr *addressState) {
	if t.byKey == nil {
		t.byKey = map[addressKey]*addressState{}
	}
	t.byKey[keyOf(addr.Destination)] = addr
	t.changes.Add(1)
}

func (t *addressTable) remove(addr *addressState) {
	delete(t.byKey, keyOf(addr.Destination))
	t.changes.Add(1)
}

func (t *addressTable) putNamedQueue(addr *addressState, q *queue) {
	if addr.queues == nil {
		addr.queues = map[string]*queue{}
	}
	addr.queues[q.destination.Queue] = q
	t.changes.Add(1)
}

func (t *addressTable) removeNamedQueue(q *queue) {
	if addr := t.find(q.destination); addr != nil && addr.queues[q.destination.Queue] == q {
		delete(addr.queues, q.destination.Queue)
		t.changes.Add(1)
	}
}
