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
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/cluster/lease"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
)

const (
	statusKey      = "node"
	statusInterval = 250 * time.Millisecond
	rejoinTime     = 100 * time.Millisecond // for the last feeds to leave a node that stops
)

var errNotOwner = &refusal{503, "unavailable", "the queue owner has changed"}

// A status is what a node tells the others about its service. Nodes before 0.4.0 have none.
type status struct {
	Service     string       `json:"service,omitzero"`     // its address; empty while it does not run
	Coordinator string       `json:"coordinator,omitzero"` // the one that knows which partitions it has
	Occupied    partitionSet `json:"occupied,omitzero"`
	Leaving     bool         `json:"leaving,omitzero"` // it stops, or stands aside
}

// A Cluster is one node's part in spreading rooms (docs/internals/room-partitions.md). It runs a Service with the
// partitions that the queue owner's coordinator gives it.
type Cluster struct {
	mesh    *mesh.Mesh
	lease   *lease.Lease
	logger  *slog.Logger
	table   *mesh.Table
	calls   *mesh.Calls
	changed chan struct{} // holds a token for the coordinator when a status has changed
	service atomic.Pointer[Service]
	leaving atomic.Bool

	control sync.Mutex // held while partitions are taken or given up; guards the following
	term    string     // of the coordinator
	owner   *mesh.Peer // its node; nil for this one

	mu     sync.Mutex
	status status
}

// NewCluster must be called before the mesh starts.
func NewCluster(m *mesh.Mesh, l *lease.Lease, logger *slog.Logger) *Cluster {
	c := &Cluster{mesh: m, lease: l, logger: logger, changed: make(chan struct{}, 1)}
	c.table = m.Table(mesh.RoomServices, func(*mesh.Peer, string) { putToken(c.changed) })
	c.calls = m.Calls(c.receive)
	c.update(func(*status) {})
	return c
}

// Start serves rooms on a runtime that only this node has, until that ends.
func (c *Cluster) Start(runtime *host.Runtime, o Options) error {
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

// Stats returns the numbers of this node's partitions. c may be nil.
func (c *Cluster) Stats() Stats {
	if c == nil || c.service.Load() == nil {
		return Stats{}
	}
	return c.service.Load().Stats()
}

// Leave has the coordinator move this node's rooms to the others, and waits briefly for that.
func (c *Cluster) Leave() {
	s := mover{c.service.Load()}
	c.leaving.Store(true)
	c.update(func(own *status) { own.Leaving = true })
	_, before, _ := s.served()
	end := time.Now().Add(orphanFlushTime + time.Second)
	for ; before != 0 && c.mesh.Ready() == nil && time.Now().Before(end); time.Sleep(flushPoll) {
		if _, occupied, _ := s.served(); occupied == 0 {
			time.Sleep(rejoinTime)
			return
		}
	}
}

func (c *Cluster) update(change func(*status)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.status
	if change(&c.status); c.status != before {
		putToken(c.changed)
	}
	text, _ := json.Marshal(c.status)
	c.table.Set(statusKey, string(text))
}

// statuses returns the status of each node, with that of this one under nil. all is false if some node runs an earlier
// version, and pending is true while that is not known.
func (c *Cluster) statuses() (nodes map[*mesh.Peer]status, all, pending bool) {
	c.mu.Lock()
	nodes, all = map[*mesh.Peer]status{nil: c.status}, true
	c.mu.Unlock()
	for _, peer := range c.mesh.Peers() {
		synced, rows := peer.Synced(), c.table.Rows(statusKey)
		var s status
		switch i := slices.IndexFunc(rows, func(r mesh.Row) bool { return r.Peer == peer }); {
		case peer.Gone():
		case i >= 0 && json.Unmarshal([]byte(rows[i].Value), &s) == nil:
			nodes[peer] = s
		case synced:
			all = false
		default:
			pending = true
		}
	}
	return nodes, all, pending
}

// watch keeps the status current, and gives up the partitions when the queue owner may serve them elsewhere. While
// there is no owner, they go on, unless this node stands aside.
func (c *Cluster) watch(s *Service, stopped <-chan struct{}) {
	defer c.update(func(own *status) { *own = status{} })
	maxUnknown, unknown := int(2*c.mesh.Timeout()/statusInterval), 0
	for ticks := time.Tick(statusInterval); ; {
		select {
		case <-ticks:
		case <-stopped:
			return
		}
		c.control.Lock()
		holder, _ := c.lease.Holder()
		if unknown++; !holder.Serving || holder.Term == c.term && (c.owner == nil || !c.owner.Gone()) {
			unknown = 0
		}
		_, all, _ := c.statuses()
		aside := c.mesh.Aside()
		stranded := aside && (!holder.Serving || c.owner != nil && c.owner.Gone())
		if c.term != "" && (stranded || unknown > maxUnknown || unknown > 0 && !all) {
			c.logger.Warn("giving up this node's rooms, because the queue owner does not know of them")
			s.locked(func() { mover{s}.drop(allPartitions) })
			c.term = ""
			c.update(func(own *status) { own.Coordinator = "" })
		}
		c.control.Unlock()
		_, occupied, _ := mover{s}.served()
		c.update(func(own *status) { own.Occupied, own.Leaving = occupied, aside || c.leaving.Load() })
	}
}

// call has a node's service carry out a call. nil stands for this node.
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
	s := mover{c.service.Load()}
	if s.Service == nil {
		return r, errMoving
	}
	if q.Coordinator == "" {
		return guests(s).execute(ctx, q)
	}
	c.control.Lock()
	defer c.control.Unlock()
	if holder, _ := c.lease.Holder(); holder.Term != q.Term || q.Term == "" {
		return r, errNotOwner
	}
	if q.Do == doTakeOver {
		c.term, c.owner = q.Term, from
		c.update(func(own *status) { own.Coordinator = q.Coordinator })
	}
	return s.execute(q)
}

// putToken fills a channel of capacity 1 without waiting.
func putToken(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
