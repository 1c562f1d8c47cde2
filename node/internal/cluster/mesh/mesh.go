package mesh

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/internal/wallclock"
)

// A Kind selects the handler of a record. Nodes skip kinds that they do not know.
type Kind byte

// The kinds of records. Their values are part of the protocol between nodes.
const (
	tablesSent Kind = iota
	Frame
	Notice
	Message
	Publication
	RegistryChange
	Runtimes
	Allocations
	Subscriptions
	PendingNames
	Wake
	RoomMembers
	call
	reply
	RoomServices
	Logouts
	linkReport
	FeedKeys
	FeedBundle
	FeedReport
	FeedRefusal
	SocketProgress
	clockRequest
	clockAnswer
	Recheck
	NodeNames
	MeasureCall
	MeasureReply
	Excuses
	ObjectCall
	ObjectReply
	nodeProtocols
	TopicRequests
	TopicStream
	Outdated
	RenewToken
	ExpireTokens
)

const (
	maxTick   = 250 * time.Millisecond
	leaveWait = time.Second // for the last records to be acknowledged
)

// Everyone is the subject of beacons.
const Everyone = "all"

// A Transport may lose, repeat and reorder packets, and may block. It delivers them to their sender too.
type Transport interface {
	Publish(subject string, packet []byte) error
	Subscribe(subject string, handle func(packet []byte)) (stop func() error, err error)
	MaxPacket() int
}

// Config describes one node of a mesh. The fields up to Confirm are required.
type Config struct {
	Transport Transport
	Timeout   time.Duration // how long a peer may be silent before it counts as gone
	Logger    *slog.Logger
	// Confirm succeeds only on the side of a partition that has the quorum.
	Confirm func(context.Context) error
	// Reroutes says that the Transport may find a way around a broken link. The node then waits longer before it goes
	// out of service.
	Reroutes bool
	Size     int              // how many nodes the cluster has; 0 if that is not fixed
	Clock    wallclock.Source // nil means wallclock.System
}

// A Mesh is one node's view of the others. Handlers run one at a time and must not block.
type Mesh struct {
	config    Config
	id        uint64 // random for each run of the node
	tick      time.Duration
	handlers  [256]func(from *Peer, record []byte)
	tables    []*Table
	quorum    quorum
	links     links
	service   service
	clocks    clocks
	protocols protocols
	live      atomic.Pointer[[]*Peer]

	sent, resent atomic.Uint64

	ctx     context.Context
	cancel  context.CancelFunc
	group   sync.WaitGroup
	closing sync.Once
	stops   []func() error

	mu    sync.Mutex       // held while a packet or a tick is handled
	peers map[uint64]*Peer // including those that have not answered yet
	epoch uint64           // the highest of any stream so far
}

// New returns a Mesh. Add handlers and tables, then call Start.
func New(c Config) *Mesh {
	if c.Clock == nil {
		c.Clock = wallclock.System
	}
	m := &Mesh{config: c, id: rand.Uint64(), tick: min(c.Timeout/8, maxTick), peers: map[uint64]*Peer{}}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.quorum.mesh = m
	m.quorum.lastTick.Store(new(time.Now()))
	m.links = links{mesh: m, own: report{id: m.id, standing: waiting}, reports: map[uint64]report{}}
	m.service.mesh = m
	m.service.standing = waiting
	m.service.view.Store(&View{Nodes: []uint64{m.id}})
	m.clocks.mesh = m
	m.clocks.verdict.Store(&clockVerdict{pending: true})
	m.live.Store(&[]*Peer{})
	m.Handle(clockRequest, m.clocks.answer)
	m.Handle(clockAnswer, m.clocks.measure)
	m.Handle(linkReport, m.links.receive)
	m.protocols = newProtocols(m)
	m.Handle(tablesSent, m.protocols.tablesSent)
	return m
}

// Handle sets the handler of a kind. The record is valid only during the call.
func (m *Mesh) Handle(kind Kind, handler func(from *Peer, record []byte)) { m.handlers[kind] = handler }

// OnCutOff sets the handler that runs when this node loses the cluster or goes out of service. Call it before Start.
func (m *Mesh) OnCutOff(handler func()) { m.quorum.onCutOff = handler }

// Start joins the mesh, and gives running nodes a moment to send their tables. It returns ErrOldMember if one of
// those is too old, before this node has taken any part in the cluster's work.
func (m *Mesh) Start() error {
	for _, subject := range []string{subjectOf(m.id), Everyone} {
		stop, err := m.config.Transport.Subscribe(subject, m.receive)
		if err != nil {
			return fmt.Errorf("subscribe to the other nodes: %w", err)
		}
		m.stops = append(m.stops, stop)
	}
	m.quorum.lastTick.Store(new(time.Now()))
	m.group.Go(func() { // separate from check, which must run even while Publish blocks
		for open := true; open; open = m.pause() {
			m.beacon(0)
		}
	})
	m.group.Go(func() {
		for m.pause() {
			m.check()
		}
	})
	for m.pause() && m.Stats().Nodes <= len(m.Peers()) {
	}
	m.mu.Lock()
	if len(m.protocols.refused) > 0 {
		m.mu.Unlock()
		return ErrOldMember
	}
	m.clocks.tick()
	m.service.tick() // decide on service before the first client connects
	m.mu.Unlock()
	m.Sync()
	return nil
}

// limit returns the timeout in ticks.
func (m *Mesh) limit() int { return int(m.config.Timeout / m.tick) }

// pause waits for one tick, and reports whether the mesh is still open.
func (m *Mesh) pause() bool {
	select {
	case <-time.After(m.tick):
		return true
	case <-m.ctx.Done():
		return false
	}
}

// Close tells the others that this node leaves. No handler runs after it.
func (m *Mesh) Close() {
	m.closing.Do(func() {
		late := time.AfterFunc(leaveWait, m.cancel)
		defer late.Stop()
		m.Sync()
		m.mu.Lock()
		m.cancel()
		m.mu.Unlock()
		m.group.Wait()
		m.beacon(flagLeaving)
		for _, stop := range m.stops {
			_ = stop() // fails only without a connection
		}
	})
}

// ID identifies this run of the node.
func (m *Mesh) ID() uint64 { return m.id }

// Timeout returns Config.Timeout.
func (m *Mesh) Timeout() time.Duration { return m.config.Timeout }

// Peers returns the nodes that are currently reachable. The caller must not change the slice.
func (m *Mesh) Peers() []*Peer { return *m.live.Load() }

// ErrCutOff means that this node cannot reach the majority of its cluster.
var ErrCutOff = errors.New("this node is cut off from its cluster")

// Ready returns nil while this node is in service, and otherwise ErrCutOff or an ErrAside.
func (m *Mesh) Ready() error {
	if m.quorum.cutOff.Load() || m.service.wasCutOff.Load() || m.quorum.stalled() {
		return ErrCutOff
	}
	if cause := m.service.aside.Load(); cause != nil {
		return *cause
	}
	return nil
}

// Broadcast queues a record for every peer, however much is queued already. It is for state, which must not be lost.
func (m *Mesh) Broadcast(kind Kind, parts ...[]byte) {
	for _, p := range m.Peers() {
		p.out.add(kind, true, parts...)
	}
}

// Sync waits until every peer has handled what was sent to it, or is gone.
func (m *Mesh) Sync() {
	peers := m.Peers()
	acked := make([]<-chan struct{}, len(peers))
	for i, p := range peers {
		acked[i] = p.out.barrier()
	}
	for i, p := range peers {
		select {
		case <-acked[i]:
		case <-p.ctx.Done():
		}
	}
}

// Assignee picks the node that does the work for a key, by rendezvous hashing. It returns nil for this node, and
// passes over peers that are out of service.
func (m *Mesh) Assignee(key string) (assignee *Peer) {
	hash := fnv.New64a()
	hash.Write([]byte(key))
	weight := func(id uint64) uint64 { return rand.NewPCG(id, hash.Sum64()).Uint64() }
	best := weight(m.id)
	for _, p := range m.Peers() {
		if w := weight(p.id); w > best && !p.aside.Load() {
			best = w
			assignee = p
		}
	}
	return assignee
}

// Stats are a mesh's counters.
type Stats struct {
	Nodes                  int // reachable now, including this one
	Unreachable            int // known to run, but not reachable
	SentBytes, ResentBytes uint64
}

// Stats returns the current counters.
func (m *Mesh) Stats() Stats {
	s := Stats{Nodes: 1, SentBytes: m.sent.Load(), ResentBytes: m.resent.Load()}
	s.Unreachable = m.View().Missing
	if m.service.hidden.Load() != nil {
		s.Unreachable++
	}
	for _, p := range m.Peers() {
		if p.Synced() {
			s.Nodes++
		}
	}
	return s
}

func (m *Mesh) beacon(flags byte) {
	m.publish(Everyone, header{flags: flags, from: m.id}.append(nil))
}

// publish treats an error like a lost packet.
func (m *Mesh) publish(subject string, packet []byte) {
	if err := m.config.Transport.Publish(subject, packet); err != nil {
		m.config.Logger.Debug("sending to another node failed", "error", err)
	}
}

// receive handles a packet. A node that gives up on a stream begins the next one with a higher epoch, so both sides
// always reset together.
func (m *Mesh) receive(packet []byte) {
	h, data, ok := readHeader(packet)
	m.mu.Lock()
	defer m.mu.Unlock()
	switch p := m.peers[h.from]; {
	case !ok || m.ctx.Err() != nil || m.protocols.refuses(h.from):
	case h.from == m.id:
		m.quorum.unheard = 0
	case h.flags&flagLeaving != 0:
		if p != nil {
			removed := m.remove(p, "it shut down")
			if removed {
				m.quorum.size--
				m.service.left(p, true)
			}
		}
	case p == nil:
		m.add(h.from, max(m.epoch, h.epoch)+1)
	case h.epoch >= p.epoch:
		if h.epoch > p.epoch {
			m.remove(p, "it lost contact with this node")
			p = m.add(h.from, h.epoch)
		}
		if !p.answered {
			m.admit(p)
		}
		p.receive(h, data)
	}
}

func (m *Mesh) add(id, epoch uint64) *Peer {
	p := newPeer(m, id, epoch)
	m.peers[id] = p
	m.epoch = max(m.epoch, epoch)
	m.group.Go(p.write)
	return p
}

func (m *Mesh) admit(p *Peer) {
	p.answered = true
	m.live.Store(new(append(slices.Clone(m.Peers()), p)))
	m.quorum.size = max(m.quorum.size, len(m.Peers())+1)
	m.links.greet(p)
	m.clocks.ask(p)
	for _, t := range m.tables {
		t.sendAll(p)
	}
	p.out.add(tablesSent, true)
	m.config.Logger.Info("a node joined", "node", subjectOf(p.id), "nodes", len(m.Peers())+1)
}

// remove ends a peer's stream and deletes its table rows. It reports whether the peer had been admitted.
func (m *Mesh) remove(p *Peer, cause string) bool {
	delete(m.peers, p.id)
	p.cancel()
	if !p.answered {
		return false
	}
	m.live.Store(new(slices.DeleteFunc(slices.Clone(m.Peers()), func(other *Peer) bool { return other == p })))
	for _, t := range m.tables {
		t.forget(p)
	}
	m.config.Logger.Info("a node left", "node", subjectOf(p.id), "cause", cause, "nodes", len(m.Peers())+1)
	return true
}

// check runs every tick. Silence is counted in ticks, so that an overloaded node does not blame its peers.
func (m *Mesh) check() {
	m.mu.Lock()
	defer m.mu.Unlock()
	limit := m.limit()
	stalled := m.quorum.stalled()
	for _, p := range m.peers {
		if stalled {
			m.remove(p, "this node was paused")
		} else {
			p.silent++
			stuck := p.out.tick()
			if max(p.silent, stuck) > limit {
				m.lose(p)
			}
		}
	}
	m.quorum.tick(limit, stalled)
	m.protocols.tick()
	m.clocks.tick()
	m.service.tick()
}

func (m *Mesh) lose(p *Peer) {
	admitted := m.remove(p, "it does not answer")
	if admitted {
		m.service.left(p, false)
	}
}

func subjectOf(id uint64) string { return fmt.Sprintf("%016x", id) }
