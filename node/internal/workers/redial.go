package workers

import (
	"cmp"
	"context"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/hyroute/hyroute/internal/sleep"
)

const (
	redialInterval = 500 * time.Millisecond // a room waits only a few seconds for the members of a failed node
	syncInterval   = 2 * time.Second
	syncPause      = 100 * time.Millisecond // lets changes share a write
	lastSaveTime   = time.Second
)

// startRedialling starts the goroutines that keep listening objects connected. mu is held.
func (d *Dialer) startRedialling() {
	ctx, stop := context.WithCancel(context.Background())
	d.stop = stop
	d.tasks.Go(func() { d.followStore(ctx) })
	d.tasks.Go(func() {
		var unserved unservedNames
		for sleep.For(ctx, redialInterval) == nil {
			unserved.expire(d.redial(), d.listeners)
		}
	})
}

// followStore keeps the list of listeners and its store alike.
func (d *Dialer) followStore(ctx context.Context) {
	warnings := rate.Sometimes{Interval: time.Minute}
	for ctx.Err() == nil {
		err := d.listeners.sync(ctx)
		if err != nil && ctx.Err() == nil {
			warnings.Do(func() { d.logger.Warn("cannot store which objects to dial after a restart", "error", err) })
		}
		d.relist()
		select {
		case <-d.listeners.changed:
			sleep.For(ctx, syncPause)
		case <-time.After(syncInterval):
		case <-ctx.Done():
		}
	}
	last, cancel := context.WithTimeout(context.Background(), lastSaveTime)
	defer cancel()
	d.listeners.storing.Lock()
	defer d.listeners.storing.Unlock()
	d.listeners.save(last) // an object that this misses asks for a dial when its socket ends
}

// relist restores the names of connected listeners, which a late write of their previous node may have removed. It also
// gives free places to those that have none.
func (d *Dialer) relist() {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for _, p := range d.pools {
		p.relist()
	}
}

// redial connects the listening objects that are this node's to dial, and that no node has. It returns the names that
// match no configured worker, and the entries of removed objects.
func (d *Dialer) redial() (unserved []string) {
	for _, name := range d.listeners.list() {
		d.mu.RLock()
		p := d.pools[d.workers.Find(name)]
		d.mu.RUnlock()
		if p == nil || strings.HasPrefix(name, removedPrefix) {
			unserved = append(unserved, name)
		} else if !p.has(name) && !d.listeners.isRemoved(name) && p.node.Dials(name) {
			p.redial(name)
		}
	}
	return unserved
}

// unservedNames holds since when each listed name has matched no configured worker. Such a name is forgotten like an
// unreachable object, and not at once, because the configuration may be wrong or another node's may be newer. The
// entry of a removed object expires in the same way.
type unservedNames struct{ since map[string]time.Time }

// expire takes all names that are unserved now, and removes from the list those that have been so for too long.
func (u *unservedNames) expire(names []string, list *listeners) {
	before := u.since
	u.since = map[string]time.Time{}
	for _, name := range names {
		since := cmp.Or(before[name], time.Now())
		if time.Since(since) > listenerRetryFor {
			list.set(name, false)
		} else {
			u.since[name] = since
		}
	}
}
