package rooms

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/nonblocking"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/cluster/lease"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	statusKey      = "node"
	statusInterval = 250 * time.Millisecond
	rejoinTime     = 100 * time.Millisecond // lets a stopping node send its last packets
)

var errNotOwner = &refusal{503, "unavailable", "the queue owner has changed"}

// A status is what a node tells the others about its service.
type status struct {
	Service     string       `json:"service,omitzero"`     // the service's address; empty if it is not running
	Coordinator string       `json:"coordinator,omitzero"` // ID of the coordinator that knows its partitions
	Occupied    partitionSet `json:"occupied,omitzero"`
	Leaving     bool         `json:"leaving,omitzero"` // the node is stopping, or mesh.Aside is true
}

// A Lease tells which term owns the queues. *lease.Lease implements it.
type Lease interface {
	Holder() (lease.Holder, <-chan struct{})
}

// A Cluster is one node's part in spreading rooms (docs/internals/room-partitions.md). It runs a Service with the
// partitions that the queue owner's coordinator gives it.
type Cluster struct {
	mesh    *mesh.Mesh
	lease   Lease
	logger  *slog.Logger
	table   *mesh.Table
	calls   *mesh.Calls
	changed chan struct{} // wakes the coordinator after a status change or a recall
	service atomic.Pointer[Service]
	leaving atomic.Bool

	failovers failoverWatch

	// control is locked while partitions are taken or given up, and guards the following. It is a channel because its
	// holder sleeps, and a wait for a sync.Mutex would stop the clock of testing/synctest.
	control chan struct{}
	term    string     // the lease term of the current coordinator
	owner   *mesh.Peer // the coordinator's node; nil for this node

	mu     sync.Mutex
	status status
}

// NewCluster returns this node's Cluster. It must be called before the mesh starts.
func NewCluster(m *mesh.Mesh, l Lease, logger *slog.Logger) *Cluster {
	c := &Cluster{mesh: m, lease: l, logger: logger, changed: make(chan struct{}, 1), control: make(chan struct{}, 1)}
	c.table = m.Table(mesh.RoomServices, func(*mesh.Peer, string) { nonblocking.Signal(c.changed) })
	c.calls = m.Calls(c.receive)
	c.update(func(*status) {})
	return c
}

// Start serves rooms on a runtime that belongs to this node alone, until the runtime ends.
func (c *Cluster) Start(runtime *host.Runtime, o Options) error {
	o.Cluster = c
	s, err := newService(runtime, runtime.URL()+roomwire.NodeServicePath, o)
	if err != nil {
		return err
	}
	s.needsTicket = true
	s.endpoint.Listen(s.handle)
	c.service.Store(s)
	c.update(func(own *status) { own.Service = s.endpoint.Address() })
	go c.watch(s, runtime.Done())
	return nil
}

// Stats returns the load of this node's partitions. c may be nil.
func (c *Cluster) Stats() Stats {
	if c == nil || c.service.Load() == nil {
		return Stats{}
	}
	return c.service.Load().Stats()
}

// Backlog returns the bytes that wait for a runtime in this node's partitions. c may be nil.
func (c *Cluster) Backlog(runtime address.Address) int {
	if c == nil || c.service.Load() == nil {
		return 0
	}
	return c.service.Load().Backlog(runtime)
}

// Leave asks the coordinator to move this node's rooms to other nodes, and waits briefly for the move.
func (c *Cluster) Leave() {
	s := c.service.Load()
	defer s.Flush() // the rooms that no other node has taken
	c.leaving.Store(true)
	c.update(func(own *status) { own.Leaving = true })
	_, before, _ := s.servedPartitions()
	end := time.Now().Add(orphanFlushTime + time.Second)
	for ; before != 0 && c.mesh.Ready() == nil && time.Now().Before(end); time.Sleep(flushPoll) {
		if _, occupied, _ := s.servedPartitions(); occupied == 0 {
			time.Sleep(rejoinTime)
			return
		}
	}
}

func (c *Cluster) lockControl()   { c.control <- struct{}{} }
func (c *Cluster) unlockControl() { <-c.control }

func (c *Cluster) update(change func(*status)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.status
	change(&c.status)
	if c.status != before {
		nonblocking.Signal(c.changed)
	}
	text, _ := json.Marshal(c.status)
	c.table.Set(statusKey, string(text))
}

// statuses returns the status of each node, with this node's under the key nil. pending is true while a peer has
// neither sent a status nor finished syncing.
func (c *Cluster) statuses() (nodes map[*mesh.Peer]status, pending bool) {
	c.mu.Lock()
	nodes = map[*mesh.Peer]status{nil: c.status}
	c.mu.Unlock()
	for _, peer := range c.mesh.Peers() {
		synced := peer.Synced()
		rows := c.table.Rows(statusKey)
		var s status
		switch i := slices.IndexFunc(rows, func(r mesh.Row) bool { return r.Peer == peer }); {
		case peer.Gone():
		case i >= 0 && json.Unmarshal([]byte(rows[i].Value), &s) == nil:
			nodes[peer] = s
		case !synced:
			pending = true
		}
	}
	return nodes, pending
}

// watch keeps this node's status current, and gives up its partitions when the queue owner may have assigned them
// elsewhere. While there is no owner, the node keeps serving them, unless the mesh reports that it stands aside.
func (c *Cluster) watch(s *Service, stopped <-chan struct{}) {
	defer c.update(func(own *status) { *own = status{} })
	maxUnknown := int(2 * c.mesh.Timeout() / statusInterval)
	unknown := 0
	for ticks := time.Tick(statusInterval); ; {
		select {
		case <-ticks:
		case <-stopped:
			return
		}
		c.lockControl()
		holder, _ := c.lease.Holder()
		c.failovers.observe(c.mesh.Peers(), holder)
		unknown++
		if !holder.Serving || holder.Term == c.term && (c.owner == nil || !c.owner.Gone()) {
			unknown = 0
		}
		aside := c.mesh.Aside()
		stranded := aside && (!holder.Serving || c.owner != nil && c.owner.Gone())
		if c.term != "" && (stranded || unknown > maxUnknown) {
			c.logger.Warn("giving up this node's rooms, because the queue owner does not know of them")
			s.locked(func() { s.dropPartitions(allPartitions) })
			c.term = ""
			c.update(func(own *status) { own.Coordinator = "" })
		}
		c.unlockControl()
		_, occupied, _ := s.servedPartitions()
		c.update(func(own *status) { own.Occupied, own.Leaving = occupied, aside || c.leaving.Load() })
	}
}

// call executes q on the service of the given node. A nil peer means this node.
func (c *Cluster) call(ctx context.Context, to *mesh.Peer, q *call) (r result, err error) {
	if to == nil {
		return c.serve(ctx, nil, q)
	}
	if deadline, ok := ctx.Deadline(); ok {
		q.Timeout = time.Until(deadline)
	}
	request, _ := json.Marshal(q)
	reply, err := c.calls.Call(ctx, to, request)
	if err == nil {
		err = json.Unmarshal(reply, &r)
	}
	if err != nil {
		return r, fmt.Errorf("%w: %w", errNoReply, err)
	}
	return r, r.Failure.err()
}

func (c *Cluster) receive(from *mesh.Peer, request []byte) []byte {
	var q call
	var r result
	err := json.Unmarshal(request, &q)
	if err == nil {
		ctx, cancel := context.WithTimeout(context.Background(), q.Timeout)
		defer cancel()
		r, err = c.serve(ctx, from, &q)
	}
	r.Failure = failureOf(err)
	reply, _ := roomwire.Marshal(r)
	return reply
}

func (c *Cluster) serve(ctx context.Context, from *mesh.Peer, q *call) (r result, err error) {
	s := c.service.Load()
	if s == nil {
		return r, errMoving
	}
	if q.Coordinator == "" {
		return s.execute(ctx, q)
	}
	c.lockControl()
	defer c.unlockControl()
	if holder, _ := c.lease.Holder(); holder.Term != q.Term || q.Term == "" {
		return r, errNotOwner
	}
	if q.Do == doTakeOver {
		c.term = q.Term
		c.owner = from
		c.update(func(own *status) { own.Coordinator = q.Coordinator })
	}
	return s.executeMove(q)
}
