package server

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/hostopts"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/native"
	"github.com/hyroute/hyroute/node/internal/rooms"
	"github.com/hyroute/hyroute/node/internal/sessioncost"
	"github.com/hyroute/hyroute/runtime/address"
)

const roomsReadyWait = 5 * time.Second

// nodeRooms runs this node's share of a cluster's rooms, regardless of which node owns the queues. A single node has a
// nil *nodeRooms.
type nodeRooms struct {
	key      *identity.Key // the key of the rooms' runtime; new at each start
	url      address.Address
	cluster  *rooms.Cluster
	resolver *destinations.Resolver // for permissions and limits; its broker stays empty
}

func newNodeRooms(c *Config, settings *settings) (n *nodeRooms, err error) {
	if !c.clustered() {
		return nil, nil
	}
	empty, err := newQueues(c.Domain, settings, Services{})
	if err != nil {
		return nil, settings.locate(c.ConfigFile, err)
	}
	n = &nodeRooms{resolver: empty.services.Resolver}
	if n.key, err = identity.New(); err == nil {
		n.url, err = n.key.RuntimeURL(c.Domain)
	}
	return n, err
}

// runtime returns the URL of the rooms' runtime, or zero on a single node.
func (n *nodeRooms) runtime() (url address.Address) {
	if n != nil {
		url = n.url
	}
	return url
}

// partitions returns the rooms.Cluster that assigns rooms to nodes, or nil on a single node.
func (n *nodeRooms) partitions() *rooms.Cluster {
	if n == nil {
		return nil
	}
	return n.cluster
}

// join creates the rooms.Cluster. It must be called before the mesh starts.
func (n *nodeRooms) join(s *Server) {
	n.cluster = rooms.NewCluster(s.member.Mesh(), s.owner.gateway.lease, s.config.Logger)
}

// start starts the room service and the topic service, which run until ctx ends.
func (n *nodeRooms) start(ctx context.Context, s *Server) error {
	if n == nil {
		return nil
	}
	hooks := sessioncost.Hooks(s.services.Budget, slices.Concat(native.Lanes(), rooms.Lanes())...)
	hooks.Presence = s.services.topics.service.Present
	hooks.Outdated = s.node.RefuseOutdated
	r, err := host.Connect(ctx, "ws://"+pipeHost+"/ws", host.Options{
		Domain: s.config.Domain, Key: n.key, Dial: s.pipe.dial, NoDirect: true, Encryption: host.EncryptionPrefer,
		Internal: hostopts.Connect{Node: &hooks},
	})
	if err != nil {
		return fmt.Errorf("start the room service: %w", err)
	}
	s.group.Go(func() {
		<-ctx.Done()
		r.Close()
	})
	if err := s.services.topics.start(ctx, s, r); err != nil {
		return fmt.Errorf("start the topic service: %w", err)
	}
	brief, cancel := context.WithTimeout(ctx, roomsReadyWait)
	defer cancel()
	_ = r.Ready(brief) // not fatal: a partitioned node is assigned no rooms, and its runtime keeps trying
	services := s.services
	services.Resolver = n.resolver
	services.node = s.node
	return n.cluster.Start(r, roomOptions(services, s.config.RoomGrace))
}

func (n *nodeRooms) configure(domain string, c destinations.Config) error {
	if n == nil {
		return nil
	}
	return n.resolver.Configure(domain, c)
}

// leave hands the rooms to the other nodes.
func (n *nodeRooms) leave() {
	if n != nil {
		n.cluster.Leave()
	}
}

func roomOptions(s Services, grace time.Duration) rooms.Options {
	return rooms.Options{
		Auth: s.Auth, Resolver: s.Resolver, Budget: s.Budget, Grace: grace, Node: s.node,
		Observer: s.events.roomObserver(), Feeds: s.node.Feeds(), Connections: s.windows, Runs: s.runs,
	}
}
