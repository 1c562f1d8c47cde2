package server

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/delivery"
	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/protocol/native"
	"github.com/hyroute/hyroute/node/internal/rooms"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
	"github.com/hyroute/hyroute/node/internal/services"
	"github.com/hyroute/hyroute/node/internal/sessioncost"
	"github.com/hyroute/hyroute/node/internal/topics"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	deliveryTimeout = 365 * 24 * time.Hour // a handler may take any time; the runtime gives up on clients that left
	startTimeout    = time.Minute
	reviewPause     = 50 * time.Millisecond // a review visits every client, so changes in a burst share one review
)

// A nativeService serves queues, topics and rooms to hyroute clients, from a runtime that belongs to the node.
type nativeService struct {
	services.Node
	runtime *host.Runtime
	from    address.Address // of deliveries
	service *native.Service
	rooms   *rooms.Service

	stopWatching func()
}

// connectNative starts the node's own runtime and the room services, and returns when hyperty://<domain>/destinations
// is registered. Requests to that address wait until listen is called.
func connectNative(
	ctx context.Context, s Services, logs *roomlog.Store, options host.Options, grace time.Duration,
) (*nativeService, error) {
	options.Name = native.Name
	options.NoDirect = true
	options.Nodes = map[string]string{}
	for _, peer := range s.Resolver.Peers() {
		options.Nodes[peer.Domain] = peer.URL
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	n := &nativeService{Node: s.node}
	owner := &topics.Owner{
		Broker: s.Broker, Resolver: s.Resolver, Auth: s.Auth, Budget: s.Budget, Late: s.node.GraceExtension,
	}
	n.service = &native.Service{
		Broker: s.Broker, Resolver: s.Resolver, Auth: s.Auth, Budget: s.Budget, Logger: s.Logger, Runtime: n,
		Topics: owner, Drops: s.Drops,
	}
	hooks := sessioncost.Hooks(s.Budget, slices.Concat(native.Lanes(), rooms.Lanes())...)
	hooks.Presence = n.service.Present
	hooks.Outdated = s.node.RefuseOutdated
	options.Internal.Node = &hooks
	options.Encryption = host.EncryptionPrefer // the node reads these messages anyway
	r, err := host.Connect(ctx, "ws://"+pipeHost+"/ws", options)
	if err != nil {
		return nil, fmt.Errorf("start the queue service: %w", err)
	}
	n.runtime = r
	n.from, _ = address.Parse(r.Address()) // a runtime's address is valid
	o := roomOptions(s, grace)
	o.OpensLog = logs.Opens
	o.Cluster = s.rooms.partitions()
	started := make(chan struct{})
	defer close(started)
	o.HasSecret = func(ctx context.Context, room string) (bool, error) {
		if <-started; n.rooms == nil {
			return false, auth.ErrDraining
		}
		return n.rooms.HasSecret(ctx, room)
	}
	if err = rooms.StartLogs(r, logs, o); err == nil { // first, so that a client that has joined finds the log service
		n.rooms, err = rooms.Start(r, o)
	}
	if err != nil {
		r.Close()
		return nil, fmt.Errorf("start the room service: %w", err)
	}
	// Requests to peer nodes come from this address.
	if _, err = r.Register(r.URL()+"/"+native.Name, func(*host.Message) {}); err == nil {
		err = r.Registered(ctx)
	}
	if err != nil {
		r.Close()
		return nil, fmt.Errorf("start the queue service: %w", err)
	}
	n.service.Start(r.Done())
	n.service.StartFeeds(r.Done(), s.node.Feeds(), s.windows)
	n.stopWatching = s.node.WatchRuns(n.connectionChanged)
	return n, nil
}

// connectionChanged complements the runtime's reports of presence, which omit the clients that it has forgotten.
func (n *nativeService) connectionChanged(client address.Address, change node.ConnectionChange) {
	switch {
	case change == node.NewRun:
		n.service.Restarted(client)
	case client.Domain() == n.from.Domain(): // others may be reached through their own node
		n.service.Present(client.String(), change == node.Reconnected)
	}
}

func (n *nativeService) listen() { n.runtime.Listen(n.handle) }

func (n *nativeService) handle(m *host.Message) {
	n.service.Handle(m.From, m.TakeBytes(), responder{m})
}

// A responder implements native.Responder.
type responder struct{ request *host.Message }

func (r responder) Reply(code uint64, answer any) {
	if r.request.WantsReply() {
		r.request.ReplyDraft(code, host.Draft{Value: answer, Internal: delivery.Options{Sliding: true, Lazy: true}})
	}
}

func (r responder) Notify(notice any) { r.request.Reply(notice) }

func (r responder) Deliver(d services.Delivery) {
	options := delivery.Options{Sliding: true, Lazy: d.Lazy, Done: d.Done}
	r.request.ReplyDraft(200, host.Draft{Lane: d.Lane, Value: d.Value, Deadline: deliveryTimeout, Internal: options})
}

func (n *nativeService) close() {
	n.stopWatching()
	n.runtime.Close()
	n.service.Close()
	n.rooms.Close()
}

// Deliver implements services.Runtime.
func (n *nativeService) Deliver(d services.Delivery) {
	options := delivery.Options{Sliding: true, Lazy: d.Lazy, Queued: true, From: n.from, To: d.To, Done: d.Done}
	n.runtime.Post(host.Draft{Lane: d.Lane, Value: d.Value, Deadline: deliveryTimeout, Internal: options})
}

// Absent reports whether a client of this domain has no socket. Others may be reached through their own node.
func (n *nativeService) Absent(client address.Address) bool {
	_, connected := n.Prekey(client)
	return !connected && client.Domain() == n.from.Domain()
}

// followLogins has the services check their clients again whenever a login has changed.
func (s *Server) followLogins(ctx context.Context) {
	for sleep.For(ctx, reviewPause) == nil {
		select {
		case <-s.services.Auth.RuntimeChanges():
			s.reviewClients()
		case <-ctx.Done():
		}
	}
}

func (s *Server) reviewClients() {
	if q := s.owner.current.Load(); q != nil {
		q.native.service.Review()
	}
	s.services.topics.review()
}
