package workers

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"
)

// A Store keeps the names of the listening objects through a restart. Its calls do not overlap.
type Store interface {
	// Load returns the names, including those that other nodes have stored. The caller does not change the map.
	Load(ctx context.Context) (map[string]bool, error)
	// Change adds the names that are true, and removes the others.
	Change(ctx context.Context, changes map[string]bool) error
}

// listeners has the names of the objects that must stay connected although nobody sends to their addresses: they
// subscribe, consume or are in a room. It also has those of removed objects (see removedPrefix). It is safe for
// concurrent use.
type listeners struct {
	store   Store // nil on a node without storage
	changed signal
	storing sync.Mutex // held during each use of the store; taken before mu

	mu      sync.Mutex
	names   map[string]bool
	unsaved map[string]bool
	barred  map[string]time.Time // the objects that were removed within removalTime
	failing bool                 // the last use of the store has failed
}

func newListeners(store Store) *listeners {
	return &listeners{
		store: store, changed: make(signal, 1),
		names: map[string]bool{}, unsaved: map[string]bool{}, barred: map[string]time.Time{},
	}
}

func (l *listeners) set(name string, listening bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.names[name] != listening {
		l.change(name, listening)
	}
}

// change sets an entry, and has it stored. mu is held.
func (l *listeners) change(name string, listening bool) {
	apply(l.names, map[string]bool{name: listening})
	if l.store != nil {
		l.unsaved[name] = listening
		l.changed.raise()
	}
}

func (l *listeners) has(name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.names[name]
}

func (l *listeners) list() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.names))
}

// durable reports whether an object can rely on being dialled after a restart.
func (l *listeners) durable() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.store != nil && !l.failing
}

// sync stores the changes, and takes over the stored names. After an error, the next call stores them again.
func (l *listeners) sync(ctx context.Context) error {
	if l.store == nil {
		return nil
	}
	l.storing.Lock()
	defer l.storing.Unlock()
	err := l.save(ctx)
	stored, loadErr := l.store.Load(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failing = err != nil || loadErr != nil
	if errors.Is(loadErr, errNoRoom) { // nothing is stored that could be deleted; the rest is for when there is room
		maps.DeleteFunc(l.unsaved, func(_ string, listed bool) bool { return !listed })
	}
	if loadErr != nil {
		return loadErr
	}
	l.names = maps.Clone(stored)
	apply(l.names, l.unsaved)
	return err
}

// save stores the changes. storing is held.
func (l *listeners) save(ctx context.Context) error {
	l.mu.Lock()
	changes := maps.Clone(l.unsaved)
	l.mu.Unlock()
	if len(changes) == 0 {
		return nil
	}
	if err := l.store.Change(ctx, changes); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, listening := range changes {
		if l.unsaved[name] == listening {
			delete(l.unsaved, name)
		}
	}
	return nil
}

func apply(names, changes map[string]bool) {
	for name, listening := range changes {
		if listening {
			names[name] = true
		} else {
			delete(names, name)
		}
	}
}
