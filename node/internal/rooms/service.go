package rooms

import (
	"cmp"
	"context"
	"fmt"
	"math/bits"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/fanout"
	"github.com/hyroute/hyroute/node/internal/feed"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/node/internal/services"
	"github.com/hyroute/hyroute/node/internal/sessioncost"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	defaultGrace      = 4 * time.Second
	defaultMaxMembers = 2048
	reviewInterval    = lag.Interval
	memberCost        = 2<<10 + roomwire.MaxState
)

// Options configure a Service. Node, Auth and Resolver are required.
type Options struct {
	Node       services.Node
	Auth       *auth.Authenticator
	Resolver   *destinations.Resolver
	Budget     *budget.Budget
	Grace      time.Duration // how long a member may be disconnected; default 4 s
	MaxMembers int           // per room; default 2,048
	// OpensLog reports whether a room has a log whose secret has this check value. It may be nil.
	OpensLog func(room, check string) bool
	// HasSecret is Service.HasSecret. StartLogs needs it for appends from outside a room.
	HasSecret func(ctx context.Context, room string) (bool, error)
	Observer  Observer // may be nil
	// Feeds writes to the members' sockets. If it is nil, all packets go through sessions.
	Feeds *fanout.Hub
	// Connections has the windows that these feeds share with those of other services. It may be nil.
	Connections *feed.Connections
	// Runs is nil unless this is a single node with storage.
	Runs RunRecord
	// Cluster makes Start spread the rooms over the nodes. It is nil on a single node.
	Cluster *Cluster
}

// Stats describe the load of a Service.
type Stats struct {
	Rooms, Members int
	Partitions     int
	Deliveries     uint64 // batches that members have acknowledged
}

// A Service serves the rooms of one domain, or in a cluster some of their partitions.
type Service struct {
	options  Options
	gate     *gate
	feeder   *feeder
	endpoint *host.Endpoint
	ctx      context.Context
	stop     context.CancelFunc
	tasks    sync.WaitGroup

	coordinator *coordinator // set only for the queue owner's well-known service in a cluster
	needsTicket bool         // a join needs a ticket from the queue owner

	mu          sync.Mutex // guards the following, all rooms, members and entries, and part of the feeder
	closed      bool
	stopping    bool // Flush was called
	lastRun     lastRun
	partitions  [Partitions]*partition // nil for a partition that is served elsewhere
	rooms       map[string]*room
	members     map[string]*member   // by ID
	byRuntime   map[string][]*member // by runtime URL
	charged     sessioncost.Subscribers
	removals    removals
	recovered   recentSet // the empty rooms that have gone on without their former members
	lost        recentSet // the members that were removed without leaving, by recovery.key
	outages     lag.Watch // marked by each review at which the service can be reached
	lastReturn  time.Time // when a member last resumed in any room
	lastUnknown time.Time // the same, for those that no handoff has announced
}

// Start serves rooms on the node's own runtime until Close is called or the runtime ends.
func Start(runtime *host.Runtime, o Options) (*Service, error) {
	s, err := newService(runtime, roomwire.Service, o)
	if err != nil {
		return nil, err
	}
	if o.Cluster == nil {
		s.locked(s.adoptAll)
	} else {
		s.coordinator = newCoordinator(o.Cluster, s)
		s.tasks.Go(func() { s.coordinator.run(s.ctx) })
	}
	s.endpoint.Listen(s.handle)
	return s, nil
}

// adoptAll begins the one partition of a single node.
func (s *Service) adoptAll() {
	p := newPartition(afterRestart, s.options.Grace)
	s.lastRun = lastRunOf(s.options.Runs)
	if s.lastRun.backedOff {
		p.awaitReturns(p.began.Add(lag.LongestReturn))
	}
	copy(s.partitions[:], slices.Repeat([]*partition{p}, Partitions))
}

// newService returns a service that has no partitions, and does not listen yet.
func newService(runtime *host.Runtime, at string, o Options) (*Service, error) {
	endpoint, err := runtime.Register(at, nil)
	if err != nil {
		return nil, fmt.Errorf("start the room service: %w", err)
	}
	from, _ := address.Parse(endpoint.Address())
	o.Grace = cmp.Or(o.Grace, defaultGrace)
	o.MaxMembers = cmp.Or(o.MaxMembers, defaultMaxMembers)
	o.Observer = cmp.Or[Observer](o.Observer, noObserver{})
	ctx, stop := context.WithCancel(context.Background())
	s := &Service{
		options: o, gate: newGate(o), endpoint: endpoint, ctx: ctx, stop: stop,
		rooms: map[string]*room{}, members: map[string]*member{}, byRuntime: map[string][]*member{},
	}
	s.feeder = newFeeder(s, runtime, from)
	s.outages.Mark()
	unwatch := o.Node.WatchConnections(s.feeder.noteConnection)
	s.tasks.Go(func() {
		select {
		case <-ctx.Done():
		case <-runtime.Done():
		}
		unwatch()
		s.release()
	})
	s.tasks.Go(func() { s.feeder.Run(ctx.Done()) })
	s.tasks.Go(func() {
		for ticks := time.Tick(reviewInterval); ctx.Err() == nil; {
			select {
			case <-ticks:
				s.locked(s.review)
			case <-ctx.Done():
			}
		}
	})
	return s, nil
}

// Close stops the service. Members are not told, so that they can continue with its successor.
func (s *Service) Close() {
	s.stop()
	s.tasks.Wait()
}

func (s *Service) release() {
	s.stop()
	s.endpoint.Close()
	s.locked(func() {
		s.closed = true
		if len(s.members) > 0 {
			s.options.Observer.Stopping()
		}
		for _, m := range s.members {
			m.release()
		}
		for _, r := range s.rooms {
			r.recovery.release()
		}
		s.rooms = nil
		s.members = nil
		s.byRuntime = nil
	})
}

// Stats returns the service's current load.
func (s *Service) Stats() Stats {
	all, _, _ := s.servedPartitions()
	s.mu.Lock()
	defer s.mu.Unlock()
	return Stats{len(s.rooms), len(s.members), bits.OnesCount64(uint64(all)), s.feeder.deliveries}
}

// Backlog returns the bytes that wait for a runtime's members at a service.
func (s *Service) Backlog(runtime address.Address) (bytes int) {
	s.locked(func() {
		for _, m := range s.byRuntime[runtime.String()] {
			bytes += m.feed.queued()
		}
	})
	return bytes
}

// locked runs action with the lock held, unless the service is closed.
func (s *Service) locked(action func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		action()
	}
}

func (s *Service) after(delay time.Duration, action func()) *time.Timer {
	return time.AfterFunc(delay, func() { s.locked(action) })
}

func (s *Service) serve(from string, q *roomwire.Request) (answer roomwire.Answer, err error) {
	m := s.members[from]
	if q.Do == roomwire.Join && m != nil && m.wasWelcomedElsewhere(q) {
		s.remove(m, roomwire.ReasonLost)
		m = nil
	}
	switch {
	case q.Do == roomwire.Prove:
		answer.Proof = s.gate.prove(from, q.ID)
	case q.Do == roomwire.Locate && s.coordinator != nil:
		answer.Service, err = s.coordinator.locate(q.Room)
	case q.Do == roomwire.Locate: // the room is here
	case q.Do == roomwire.Join && m == nil:
		answer, err = s.join(from, q)
	case m == nil:
		err = errNotMember
	case q.Do == roomwire.Remove:
		err = s.removeOther(m, q)
	case q.Do == roomwire.Leave:
		s.leave(m, q)
	default: // a sync, or a join whose answer was lost
		m.synced(q.Socket)
		answer = m.timeout.renew(m)
		if other := s.members[q.ID]; other != nil && other.room == m.room {
			other.doubted = true
			other.review.wake()
		}
		if q.State != nil {
			if _, err = s.gate.allow(m, 1, len(q.State)); err == nil {
				m.room.setState(m, q.State)
			}
		}
	}
	return answer, err
}

func (s *Service) leave(m *member, q *roomwire.Request) {
	m.timeout.leaseEnd = time.Time{} // it knows that it is no host
	if q.Lost && (q.Last == 0 || q.Last > m.sent.last) {
		s.remove(m, roomwire.ReasonLost)
	} else {
		s.remove(m, roomwire.ReasonLeft)
	}
}

// room returns the named room, or a new one that is not in s.rooms yet. The new room's partition is nil if another
// service has it.
func (s *Service) room(name string) *room {
	if r := s.rooms[name]; r != nil {
		return r
	}
	return newRoom(s, name)
}

// removeOther serves a member's request to remove another one.
func (s *Service) removeOther(m *member, q *roomwire.Request) error {
	admitted, err := s.gate.allow(m, 1, len(q.ID))
	if err != nil {
		return err
	}
	r := m.room
	if err := s.gate.mayRemove(admitted.login, r.name); err != nil {
		return err
	}
	s.expel(r, q.ID)
	// After a restart, the others still list a member that has not returned.
	if _, present := r.find(q.Number); !present && q.Number != 0 && r.recovery.active() {
		r.announceLeave(q.Number, roomwire.ReasonRemoved, 0)
	}
	return nil
}

// expel ends a membership and keeps it from being resumed. The member may be disconnected or already removed.
func (s *Service) expel(r *room, id string) {
	s.removals.add(r.name, id)
	if m := s.members[id]; m != nil && m.room == r {
		m.feed.out.FallBack() // the notice must not follow a lost packet
		s.remove(m, roomwire.ReasonRemoved)
		m.feed.end(roomwire.Event{Type: roomwire.Left, Number: m.number, Reason: roomwire.ReasonRemoved})
	}
}

func (s *Service) publish(id string, data []byte) (last uint64, err error) {
	packet, err := roomwire.ReadPacket(data)
	if err != nil {
		return 0, err
	}
	m := s.members[id]
	if m == nil || m.number != packet.Sender {
		return 0, errNotMember
	}
	if m.room.partition.frozen {
		return 0, errMoving
	}
	copies := packet.After == roomwire.EarlyCopies
	if packet.After > m.sent.last && !copies {
		return m.sent.last, nil
	}
	admitted, err := s.gate.allow(m, packet.Messages, len(data))
	if err != nil {
		return 0, err
	}
	m.room.setTerms(m, admitted.terms)
	m.sent.recent += packet.Messages
	m.review.wake()
	for i := 0; i < len(packet.Batches) && err == nil; i++ {
		b := &packet.Batches[i]
		b.Unordered = b.Key != "" && packet.Target == roomwire.UnorderedTarget
		if copies {
			m.room.passCopy(m, b)
		} else {
			err = m.room.publish(m, b)
		}
	}
	return m.sent.last, err
}

func (s *Service) remove(m *member, reason string) {
	if m.removed {
		return
	}
	if reason != roomwire.ReasonLeft {
		s.lost.add(m.room.recovery.key(m.id))
	}
	s.forget(m)
	m.room.remove(m, reason)
}

// evict removes a member that has not asked for that, and has its client check its memberships.
func (s *Service) evict(m *member, reason string) {
	if !m.removed {
		m.login.ReportRemoval(m.room.name, reason)
		s.remove(m, reason)
		s.options.Node.Recheck(m.runtime)
	}
}

func (s *Service) forget(m *member) {
	m.room.partition.count(m, -1)
	delete(s.members, m.id)
	url := m.runtime.String()
	s.byRuntime[url] = slices.DeleteFunc(s.byRuntime[url], func(other *member) bool { return other == m })
	if len(s.byRuntime[url]) == 0 {
		delete(s.byRuntime, url)
	}
}

func (s *Service) connectionChanged(change connectionChange) {
	for _, m := range slices.Clone(s.byRuntime[change.runtime.String()]) {
		switch {
		case !change.connected:
			m.disconnected()
		case s.gate.changedUser(m):
			s.evict(m, roomwire.ReasonForbidden)
		default:
			m.reconnected()
		}
	}
}
