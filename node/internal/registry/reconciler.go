package registry

import (
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	reconcileInterval = 500 * time.Millisecond
	reconcileWorkers  = 16
)

// A Reconciler applies the changes of a cluster's registry on this node. It also marks entries as disconnected if their
// runtime is connected to no node, because a node that has crashed cannot do that for its own clients.
type Reconciler struct {
	registry *Registry

	mu       sync.Mutex
	suspects map[address.Address]time.Time // runtimes to check, and when each was last passed to Suspect
}

// NewReconciler returns a Reconciler for r. It checks no runtimes until Run is called.
func NewReconciler(r *Registry) *Reconciler {
	return &Reconciler{registry: r, suspects: map[address.Address]time.Time{}}
}

// EntryChanged handles a change that any node of the cluster has made. before is nil for a new entry, and after is nil
// for a removed one.
func (rc *Reconciler) EntryChanged(before, after *engine.Entry) {
	r := rc.registry
	r.observe(before, after)
	if after != nil && after.Live {
		rc.Suspect(after.Runtime)
	} else if after != nil && after.Absent && before != nil && before.Live {
		// The runtime may be connected to this node, although the node that made the change could not see that.
		r.After(reconcileInterval, func() {
			if r.ConnectedHere(after.Runtime) {
				r.Returned(after.Runtime)
			}
		})
	}
}

// Suspect schedules a check, after Config.AbsentAfter, of whether a runtime with live entries is still connected.
func (rc *Reconciler) Suspect(runtime address.Address) {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	rc.suspects[runtime] = rc.registry.Now()
}

// Run checks the runtimes passed to Suspect until stop is closed.
func (rc *Reconciler) Run(stop <-chan struct{}) {
	for {
		select {
		case <-time.After(reconcileInterval):
		case <-stop:
			return
		}
		var workers sync.WaitGroup
		due := rc.takeDue()
		for share := range slices.Chunk(due, len(due)/reconcileWorkers+1) {
			workers.Go(func() {
				for _, runtime := range share {
					rc.check(runtime)
				}
			})
		}
		workers.Wait()
	}
}

func (rc *Reconciler) takeDue() (due []address.Address) {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	now := rc.registry.Now()
	cutOff := rc.registry.CutOff()
	for runtime, since := range rc.suspects {
		if cutOff {
			rc.suspects[runtime] = now // a partitioned node cannot tell which runtimes are disconnected
		} else if rc.registry.graceOver(runtime, now.Sub(since), rc.registry.AbsentAfter) {
			delete(rc.suspects, runtime)
			due = append(due, runtime)
		}
	}
	return due
}

// graceOver reports whether a runtime that has been away for so long has used up a grace period.
func (r *Registry) graceOver(runtime address.Address, away, length time.Duration) bool {
	grace := lag.Grace{Since: time.Now().Add(-away), Length: length}
	if r.Lag != nil {
		grace.Lag = r.Lag(runtime)
	}
	return grace.Over()
}

// check disconnects the live entries of a runtime that is connected to no node, if this node is assigned to that
// runtime. It schedules further checks until some node has disconnected the entries.
func (rc *Reconciler) check(runtime address.Address) {
	r := rc.registry
	entries, _ := r.Engine.Find(engine.Query{Runtime: runtime})
	if r.Connected(runtime) || !slices.ContainsFunc(entries, func(e engine.Entry) bool { return e.Live }) {
		return
	}
	rc.Suspect(runtime)
	if r.Assigned(runtime) {
		r.Absent(runtime)
	}
}
