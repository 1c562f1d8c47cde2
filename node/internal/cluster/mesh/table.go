package mesh

import (
	"maps"
	"slices"
	"sync"
)

// A Table replicates each node's keys and values to all others, for as long as that node is reachable.
type Table struct {
	mesh    *Mesh
	kind    Kind
	changed func(by *Peer, key string)

	mu     sync.RWMutex
	own    map[string]string
	remote map[string][]Row // the slices are replaced, never changed
}

// A Row is one peer's value for a key.
type Row struct {
	Peer  *Peer
	Value string
}

// Table adds a table before Start. The handler changed, which may be nil, runs when a peer's row changes or ends.
func (m *Mesh) Table(kind Kind, changed func(by *Peer, key string)) *Table {
	t := &Table{mesh: m, kind: kind, changed: changed, own: map[string]string{}, remote: map[string][]Row{}}
	m.tables = append(m.tables, t)
	m.Handle(kind, func(from *Peer, record []byte) {
		key, value := CutField(record)
		t.apply(from, key, string(value))
	})
	return t
}

// Set sets this node's value for a key. An empty value removes it.
func (t *Table) Set(key, value string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch value {
	case t.own[key]:
		return
	case "":
		delete(t.own, key)
	default:
		t.own[key] = value
	}
	t.mesh.Broadcast(t.kind, Field(key), []byte(value))
}

// Own returns this node's value for a key.
func (t *Table) Own(key string) string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.own[key]
}

// Rows returns the other nodes' values for a key. The caller must not change the slice.
func (t *Table) Rows(key string) []Row {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.remote[key]
}

// Keys returns the keys for which other nodes have values.
func (t *Table) Keys() []string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Keys(t.remote))
}

func (t *Table) apply(from *Peer, key, value string) {
	t.mu.Lock()
	rows := slices.DeleteFunc(slices.Clone(t.remote[key]), from.wrote)
	if value != "" {
		rows = append(rows, Row{from, value})
	}
	t.remote[key] = rows
	if len(rows) == 0 {
		delete(t.remote, key)
	}
	t.mu.Unlock()
	if t.changed != nil {
		t.changed(from, key)
	}
}

func (p *Peer) wrote(r Row) bool { return r.Peer == p }

func (t *Table) sendAll(to *Peer) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for key, value := range t.own {
		to.out.add(t.kind, true, Field(key), []byte(value))
	}
}

// forget deletes a peer's rows. It reads without t.mu, since remote changes only under Mesh.mu, which the caller holds.
func (t *Table) forget(p *Peer) {
	for key, rows := range t.remote {
		if slices.ContainsFunc(rows, p.wrote) {
			t.apply(p, key, "")
		}
	}
}
