package events

import (
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
)

// disruptionKey is the key of a mesh table row that a node changes before it makes clients reconnect. The row also
// appears and disappears with the node, so other nodes need no separate signal for a start or a crash.
const disruptionKey = ""

// Members is the Source for the members of rooms. Each node has one for its whole lifetime. The node's room services
// report to it, and it shares their reports with the other nodes. It is safe for concurrent use.
type Members struct {
	table   *mesh.Table // nil on a single node
	sharing sync.Mutex  // keeps writes to the table in order

	mu          sync.Mutex
	own         map[Subject]int // a count, because two services of a node may both have a member during a move
	unshared    []change
	disruptions int
	changed     func(Subject)
	disrupted   func()
}

type change struct {
	subject Subject
	present bool
}

// NewMembers returns the Members of a node. The mesh must not have started, and is nil on a single node.
func NewMembers(cluster *mesh.Mesh) *Members {
	m := &Members{own: map[Subject]int{}}
	if cluster != nil {
		m.table = cluster.Table(mesh.RoomMembers, m.remoteChange)
		m.Stopping()
	}
	return m
}

// Member implements rooms.Observer.
func (m *Members) Member(room, id, address, user string, present bool) {
	subject := Subject{room, id, address, user}
	m.mu.Lock()
	defer m.mu.Unlock()
	if present {
		m.own[subject]++
	} else {
		m.own[subject]--
		if m.own[subject] <= 0 {
			delete(m.own, subject)
		}
	}
	if m.changed != nil {
		m.changed(subject)
	}
	if m.table == nil {
		return
	}
	m.unshared = append(m.unshared, change{subject, m.own[subject] > 0})
	if len(m.unshared) == 1 {
		time.AfterFunc(batchPause, m.share)
	}
}

func (m *Members) share() {
	m.sharing.Lock()
	defer m.sharing.Unlock()
	m.mu.Lock()
	changes := m.unshared
	m.unshared = nil
	m.mu.Unlock()
	for _, c := range changes {
		value := ""
		if c.present {
			value = "1"
		}
		m.table.Set(keyOf(c.subject), value)
	}
}

// Stopping implements rooms.Observer. A node also calls it before it disconnects its clients to shut down.
func (m *Members) Stopping() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.disrupted != nil {
		m.disrupted()
	}
	m.disruptions++
	if m.table != nil {
		m.table.Set(disruptionKey, strconv.Itoa(m.disruptions))
	}
}

func (m *Members) remoteChange(_ *mesh.Peer, key string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.changed == nil:
	case key == disruptionKey:
		m.disrupted()
	default:
		m.changed(subjectOf(key))
	}
}

// Watch implements Source, for one watcher at a time.
func (m *Members) Watch(changed func(Subject), disrupted func()) (stop func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.changed = changed
	m.disrupted = disrupted
	return func() { m.Watch(nil, nil) }
}

// All implements Source.
func (m *Members) All() []Subject {
	m.mu.Lock()
	all := slices.Collect(maps.Keys(m.own))
	m.mu.Unlock()
	if m.table == nil {
		return all
	}
	for _, key := range m.table.Keys() {
		if key != disruptionKey {
			all = append(all, subjectOf(key))
		}
	}
	return all
}

// Has implements Source.
func (m *Members) Has(subject Subject) bool {
	m.mu.Lock()
	own := m.own[subject] > 0
	m.mu.Unlock()
	return own || m.table != nil && len(m.table.Rows(keyOf(subject))) > 0
}

func keyOf(s Subject) string {
	return string(slices.Concat(mesh.Field(s.Room), mesh.Field(s.Member), mesh.Field(s.Address), mesh.Field(s.User)))
}

func subjectOf(key string) (s Subject) {
	rest := []byte(key)
	for _, field := range []*string{&s.Room, &s.Member, &s.Address, &s.User} {
		*field, rest = mesh.CutField(rest)
	}
	return s
}
