package cluster

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/wallclock"
)

// The default and the lower bound of Config.Timeout.
const (
	DefaultTimeout = 2 * time.Second
	MinTimeout     = 500 * time.Millisecond
)

const (
	defaultEntries = 1 << 20
	meshPrefix     = "mesh."
)

// BeaconSubject is the domain's subject on which each node announces itself.
const BeaconSubject = meshPrefix + mesh.Everyone

// Config describes a Member. Only Conn is required.
type Config struct {
	Conn    *natsconn.Conn // the caller closes it
	Entries int            // the maximum number of registry entries
	Timeout time.Duration  // how long a node may be silent before it counts as gone
	Logger  *slog.Logger
	// Reroutes, Size and Clock are those of mesh.Config.
	Reroutes bool
	Size     int
	Clock    wallclock.Source
}

// A Member is one node's part of a cluster. It implements node.Cluster.
type Member struct {
	*bus
	*store
	mesh   *mesh.Mesh
	cancel context.CancelFunc
	group  sync.WaitGroup
}

// Join loads the registry, waiting for JetStream until ctx ends. It does not start the mesh: the node that uses the
// Member adds its handlers and then does that.
func Join(ctx context.Context, c Config) (*Member, error) {
	c.Timeout = cmp.Or(c.Timeout, DefaultTimeout)
	if c.Timeout < MinTimeout {
		return nil, fmt.Errorf("the cluster timeout must be at least %v, got %v", MinTimeout, c.Timeout)
	}
	logger := cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	b, err := openBucket(ctx, c.Conn)
	if err != nil {
		return nil, err
	}
	m := &Member{mesh: mesh.New(mesh.Config{
		Transport: transport{c.Conn}, Timeout: c.Timeout, Logger: logger, Confirm: b.confirm, Reroutes: c.Reroutes,
		Size: c.Size, Clock: c.Clock,
	})}
	f := &follower{bucket: b, replica: newReplica(), mesh: m.mesh, logger: logger}
	if err := f.load(ctx); err != nil {
		return nil, fmt.Errorf("load the registry: %w", err)
	}
	ctx, m.cancel = context.WithCancel(context.Background())
	m.bus = newBus(m.mesh)
	m.store = newStore(ctx, b, f.replica, m.mesh, cmp.Or(c.Entries, defaultEntries))
	m.group.Go(func() { f.run(ctx) })
	return m, nil
}

// Mesh returns the connection to the other nodes.
func (m *Member) Mesh() *mesh.Mesh { return m.mesh }

// Ready returns an error while the node is cut off from the others, or is out of service (see mesh.ErrAside).
func (m *Member) Ready() error { return m.mesh.Ready() }

// Stats returns the mesh's counters.
func (m *Member) Stats() mesh.Stats { return m.mesh.Stats() }

// Close leaves the cluster and fails the registry changes in flight. Further calls do nothing.
func (m *Member) Close() {
	m.cancel()
	m.mesh.Close()
	m.group.Wait()
}

// transport implements mesh.Transport on core NATS.
type transport struct{ conn *natsconn.Conn }

func (t transport) MaxPacket() int { return max(128, int(t.conn.NATS.MaxPayload())) }

func (t transport) Publish(subject string, packet []byte) error {
	if !t.conn.NATS.IsConnected() {
		return nats.ErrDisconnected // the client would buffer stale packets
	}
	return t.conn.NATS.Publish(t.conn.Subject(meshPrefix+subject), packet)
}

func (t transport) Subscribe(subject string, handle func([]byte)) (func() error, error) {
	s, err := t.conn.NATS.Subscribe(t.conn.Subject(meshPrefix+subject), func(m *nats.Msg) { handle(m.Data) })
	return s.Unsubscribe, err
}
