package workers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
)

const (
	// removedPrefix marks the name of a removed object in the Store. No object's name has a slash.
	removedPrefix = "/"
	removedText   = "an operator has removed this object; a message to its name, a lookup or a watcher starts it anew"
	// removalTime is how long a removed object cannot ask for a dial at all. One that is awake would otherwise reconnect
	// within its grace periods.
	removalTime = time.Minute
	peerTimeout = 5 * time.Second
	// spreadTime is how long a removal may take to reach the Store and, from there, another node.
	spreadTime = peerTimeout + 2*syncInterval
)

// The steps of a removal. Each is the first byte of a call to another node, and the object's name follows.
const (
	stepBar        = 'b'
	stepDisconnect = 'd'
)

// A Listener is a listening object.
type Listener struct {
	Name string
	User string // of its worker
}

// Join adds the Dialer to a mesh that has not started yet.
func (d *Dialer) Join(m *mesh.Mesh) {
	d.mesh = m
	d.calls = m.CallsOf(mesh.ObjectCall, mesh.ObjectReply, func(_ *mesh.Peer, request []byte) []byte {
		if len(request) > 0 {
			d.perform(request[0], string(request[1:]))
		}
		return nil
	})
}

// Listeners returns the listening objects of all nodes, in no particular order. Those of other nodes may be
// syncInterval old.
func (d *Dialer) Listeners() (all []Listener) {
	for _, name := range d.listeners.list() {
		if !strings.HasPrefix(name, removedPrefix) && !d.listeners.isRemoved(name) {
			all = append(all, d.describe(name))
		}
	}
	return all
}

// Find returns a listening object, or a removed one, whose removal can be repeated.
func (d *Dialer) Find(name string) (l Listener, found bool) {
	known := d.listeners.has(name) || d.listeners.isRemoved(name)
	return d.describe(name), known && !strings.HasPrefix(name, removedPrefix)
}

func (d *Dialer) describe(name string) Listener {
	d.mu.RLock()
	defer d.mu.RUnlock()
	l := Listener{Name: name}
	if worker := d.workers.Find(name); worker != nil {
		l.User = worker.User
	}
	return l
}

// Remove disconnects a listening object and frees its place. It gets none again until Wake, or for a week. All nodes
// learn that first, because the object may turn to any of them when its socket ends. After an error, the removal may
// not be in force everywhere, or may not outlast a restart.
func (d *Dialer) Remove(ctx context.Context, name string) error {
	barErr := d.performEverywhere(ctx, stepBar, name)
	d.listeners.set(name, false)
	d.listeners.set(removedPrefix+name, true)
	storeErr := d.listeners.sync(ctx)
	if errors.Is(storeErr, errNoRoom) { // as on a node without storage
		storeErr = nil
	}
	disconnectErr := d.performEverywhere(ctx, stepDisconnect, name)
	if err := cmp.Or(barErr, storeErr, disconnectErr); err != nil {
		return fmt.Errorf("the removal is not confirmed: %w", err)
	}
	return nil
}

func (d *Dialer) performEverywhere(ctx context.Context, step byte, name string) error {
	d.perform(step, name)
	if d.mesh == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	peers := d.mesh.Peers()
	failures := make([]error, len(peers))
	var calls sync.WaitGroup
	for i, peer := range peers {
		calls.Go(func() { _, failures[i] = d.calls.Call(ctx, peer, append([]byte{step}, name...)) })
	}
	calls.Wait()
	if errors.Join(failures...) != nil {
		return errors.New("some node has not answered")
	}
	return nil
}

func (d *Dialer) perform(step byte, name string) {
	switch step {
	case stepBar:
		d.listeners.bar(name)
	case stepDisconnect:
		d.mu.RLock()
		defer d.mu.RUnlock()
		if p := d.pools[d.workers.Find(name)]; p != nil {
			p.disconnect(name)
		}
	}
}

// bar records that an object is being removed now.
func (l *listeners) bar(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	since := time.Now()
	l.barred[name] = since
	time.AfterFunc(removalTime, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.barred[name].Equal(since) {
			delete(l.barred, name)
		}
	})
}

func (l *listeners) isBarred(name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.barred[name].IsZero()
}

// isRemoved follows the Store, from which another node may delete a removal, unless that is too recent to be there.
func (l *listeners) isRemoved(name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	since, barred := l.barred[name]
	return barred && time.Since(since) < spreadTime || l.names[removedPrefix+name]
}

// readmit undoes a removal. It writes to the Store even if this node has not read of the removal yet.
func (l *listeners) readmit(name string) {
	if !l.isRemoved(name) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.barred, name)
	l.change(removedPrefix+name, false)
}
