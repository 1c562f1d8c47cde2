package server

import (
	"context"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/fanout"
	"github.com/hyroute/hyroute/node/internal/protocol/native"
	"github.com/hyroute/hyroute/node/internal/topics"
	"github.com/hyroute/hyroute/runtime/address"
)

// topicsName is the name of a node's topic service, below the URL of its rooms' runtime.
const topicsName = "topics"

// nodeTopics serves the non-durable subscriptions of this node's own clients, from a broker that mirrors the queue
// owner's histories. A single node has a nil *nodeTopics.
type nodeTopics struct {
	nativeService
	network *topics.Network
	broker  *broker.Memory
	feeds   *fanout.Hub
}

// newNodeTopics must be called before the mesh starts. The service works until ctx ends.
func newNodeTopics(ctx context.Context, s *Server) (*nodeTopics, error) {
	shared := s.services
	q, err := newQueues(s.config.Domain, s.settings.Load(), shared)
	if err != nil {
		return nil, err
	}
	t := &nodeTopics{network: topics.NewNetwork(s.member.Mesh()), broker: q.broker.Memory}
	t.from, _ = address.Parse(shared.rooms.url.String() + "/" + topicsName)
	owner := func() (node uint64, serving bool) {
		holder, _ := s.owner.gateway.lease.Holder()
		return holder.Node(), holder.Serving
	}
	t.service = &native.Service{
		Broker: t.broker, Resolver: q.services.Resolver, Auth: shared.Auth, Budget: shared.Budget,
		Logger: shared.Logger, Runtime: t, Topics: topics.NewMirror(ctx, t.broker, owner),
	}
	return t, nil
}

// start serves on the rooms' runtime.
func (t *nodeTopics) start(ctx context.Context, s *Server, r *host.Runtime) error {
	t.Node = s.node
	t.runtime = r
	t.feeds = s.node.Feeds()
	t.network.Start(t.feeds, t.service.Topics.(*topics.Mirror))
	t.service.StartFeeds(r.Done(), t.feeds, s.services.windows)
	if _, err := r.Register(t.from.String(), t.handle); err != nil {
		return err
	}
	stopWatching := s.node.WatchRuns(t.connectionChanged)
	s.group.Go(func() {
		for sleep.For(ctx, sweepInterval) == nil {
			t.broker.Sweep()
		}
		stopWatching()
		t.service.Close()
	})
	return nil
}

// Absent reports whether a client has no socket at this node.
func (t *nodeTopics) Absent(client address.Address) bool { return t.feeds.Locate(client).Socket == nil }

// Recheck spares a client that has left, which asks again at its next node anyway.
func (t *nodeTopics) Recheck(client address.Address) {
	if !t.Absent(client) {
		t.Node.Recheck(client)
	}
}

// serve lets all nodes use this node's histories, until stop is called.
func (t *nodeTopics) serve(owner *topics.Owner) (stop func()) {
	if t == nil {
		return func() {}
	}
	return t.network.Serve(owner)
}

func (t *nodeTopics) configure(domain string, c destinations.Config) error {
	if t == nil {
		return nil
	}
	return t.service.Resolver.Configure(domain, c)
}

func (t *nodeTopics) review() {
	if t != nil {
		t.service.Review()
	}
}

// addStats adds the subscriptions of this node's own clients to a broker's totals.
func (t *nodeTopics) addStats(total *broker.Stats) {
	if t == nil {
		return
	}
	own := t.broker.Stats()
	total.Queues += own.Queues
	total.DeadLettered += own.DeadLettered
	total.Bindings += own.Bindings
	total.Consumers += own.Consumers
	total.Waiting += own.Waiting
	total.Unacknowledged += own.Unacknowledged
	total.Acknowledged += own.Acknowledged
}
