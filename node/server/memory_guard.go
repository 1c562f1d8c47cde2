package server

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/openfiles"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
)

const (
	memoryLimit = "available memory (MiB)" // its name in errors, logs and metrics

	// usablePercent of the available memory is for live data. The rest is for garbage, code and the kernel's sockets.
	usablePercent = 70
	// keptPercent of the memory budget is kept free of connections. From there on, the budget refuses large holders.
	keptPercent = 70
	// mostKeptPercent of the available memory bounds that, so that an oversized budget does not lock clients out.
	mostKeptPercent = 35
	// reopenPercent of the available memory must be free after a forced collection, so that those stay rare.
	reopenPercent = 2

	idleNodeCost   = 16 << 20
	plainCost      = 16 << 10 // of a typical idle connection
	tlsCost        = 24 << 10
	unmeasuredCost = 64 << 10 // of a connection that is newer than the last garbage collection
	// sureDescriptors are never refused, so that consumers and operators can reach a node that a backlog has filled.
	sureDescriptors = 256
)

// A memoryGuard refuses new clients before their connections, which the budget does not count, get the process killed.
// It measures the process, because a connection's cost depends on its protocol and its traffic. It also bounds the
// number of sockets, because a crowd can connect first and log in later. A nil memoryGuard refuses nobody.
type memoryGuard struct {
	available  int64
	clientCost int64
	budget     *budget.Budget
	measure    func() (live int64, collections uint64)
	collect    func()

	mu          sync.Mutex
	collections uint64
	unmeasured  int64 // clients that were admitted since that collection
	fullUntil   time.Time
}

// manageMemory applies Config.ManageMemory. It must precede the storage, which allocates much while it catches up.
func (s *Server) manageMemory(ctx context.Context, settings *settings) {
	if !s.config.ManageMemory {
		return
	}
	memory := s.services.Budget
	s.group.Go(func() { memory.LimitHeap(ctx) })
	available := budget.Available()
	if available == 0 {
		return
	}
	g := &memoryGuard{
		available: available, clientCost: plainCost, budget: memory, measure: liveMemory, collect: runtime.GC,
	}
	if settings.certificate != nil {
		g.clientCost = tlsCost
	}
	g.announce(s.config.Logger, settings.rules.Limits().Connections)
	s.listeners.memory = g
	if s.config.Cluster != nil {
		warnOfSmallMember(s.config.Logger, available)
	}
}

// memberMemory is what a member of a cluster needs in order to catch up (docs/cluster.md#capacity).
const memberMemory = 1 << 30

func warnOfSmallMember(logger *slog.Logger, available int64) {
	if available < memberMemory {
		logger.Warn(fmt.Sprintf("a member of a cluster needs %d MiB of memory, but this container or computer has %d MiB; "+
			"the member may be killed while it copies the others' data", memberMemory>>20, available>>20))
	}
}

func (g *memoryGuard) announce(logger *slog.Logger, connections int) {
	room := fmt.Sprintf("the %d MiB of this container or computer leave room for at most %d clients",
		g.available>>20, g.sockets())
	if int64(connections) <= g.sockets() {
		logger.Info(room)
		return
	}
	logger.Warn(fmt.Sprintf("limits.connections is %d, but %s; for more, add memory or lower limits.memory",
		connections, room))
}

func (g *memoryGuard) share(percent int64) int64 { return g.available / 100 * percent }

func (g *memoryGuard) kept() int64 {
	return min(g.budget.Limit()/100*keptPercent, g.share(mostKeptPercent))
}

// sockets returns how many typical connections fit.
func (g *memoryGuard) sockets() int64 {
	return max((g.share(usablePercent)-g.kept()-idleNodeCost)/g.clientCost, sureDescriptors)
}

// refusal returns why a new connection must be refused, or nil.
func (g *memoryGuard) refusal(conn net.Conn) *auth.LimitError {
	if g == nil {
		return nil
	}
	descriptor, isSocket := openfiles.Descriptor(conn)
	if isSocket && descriptor < sureDescriptors {
		return nil
	}
	cause := &auth.LimitError{Limit: memoryLimit, Value: int(g.available >> 20)}
	if int64(descriptor) >= g.sockets() {
		return cause
	}
	admitted := g.admit()
	if !admitted {
		return cause
	}
	return nil
}

// admit counts a new client if there is room. It refuses only on a fresh measurement.
func (g *memoryGuard) admit() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	began := time.Now()
	room := g.updateRoom()
	if began.Before(g.fullUntil) && room < g.share(reopenPercent) {
		return false
	}
	if room < unmeasuredCost {
		g.collect()
		room = g.updateRoom()
		if room < g.share(reopenPercent) {
			g.fullUntil = time.Now().Add(max(time.Second, 10*time.Since(began))) // collect a tenth of the time at most
			return false
		}
	}
	g.unmeasured++
	return true
}

// updateRoom returns the bytes that are left for connections.
func (g *memoryGuard) updateRoom() int64 {
	live, collections := g.measure()
	if collections != g.collections {
		g.collections = collections
		g.unmeasured = 0
	}
	// The caches make way for what is promised. Up to half of the charge for idle state is for serving it later.
	allocated := g.budget.Used() + g.budget.Cached() - g.budget.IdleState()/2
	promised := max(g.kept()-allocated, 0)
	return g.share(usablePercent) - live - promised - g.unmeasured*unmeasuredCost
}

// liveMemory returns the bytes that a garbage collection would not free, as of the last one.
func liveMemory() (live int64, collections uint64) {
	samples := []metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"}, {Name: "/memory/classes/metadata/other:bytes"},
	}
	metrics.Read(samples)
	for _, sample := range samples[1:] {
		live += int64(sample.Value.Uint64())
	}
	return live, samples[0].Value.Uint64()
}

// serveForwarded serves a connection that another node has passed to this queue owner, if there is memory for it.
func (s *Server) serveForwarded(protocol string, conn net.Conn) {
	var cause *auth.LimitError
	// Calls of the HTTP API share a few connections.
	if q := s.owner.current.Load(); q != nil && protocol != HTTP && q.serving.Load() >= sureDescriptors {
		cause = s.listeners.memory.refusal(conn)
	}
	if cause == nil {
		s.owner.serveLocally(protocol, conn)
		return
	}
	surplus := newSurplusConn(conn, cause)
	defer surplus.Close()
	s.serveSurplus(protocol, surplus, surplus)
}
