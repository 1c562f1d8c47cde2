package server

import (
	"context"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/delivery"
	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/internal/rooms"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
	"github.com/hyroute/hyroute/node/native"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	deliveryTimeout = time.Hour // how long a consumer may take to handle a message
	startTimeout    = time.Minute
	reviewPause     = 50 * time.Millisecond // a review visits every client, so changes in a burst share one review
)

// A nativeService serves queues, topics and rooms to hyroute clients, from a runtime that belongs to the node.
type nativeService struct {
	runtime *host.Runtime
	service *native.Service
	rooms   *rooms.Service
	node    *node.Node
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
	r, err := host.Connect(ctx, "ws://"+pipeHost+"/ws", options)
	if err != nil {
		return nil, fmt.Errorf("start the queue service: %w", err)
	}
	n := &nativeService{runtime: r, node: s.node}
	o := roomOptions(s, grace)
	o.OpensLog = logs.Opens
	o.Cluster = s.rooms.partitions()
	if err = rooms.StartLogs(r, logs, o); err == nil { // first, so that a client that has joined finds the log service
		n.rooms, err = rooms.Start(r, o)
	}
	if err != nil {
		r.Close()
		return nil, fmt.Errorf("start the room service: %w", err)
	}
	n.service = &native.Service{
		Broker: s.Broker, Resolver: s.Resolver, Auth: s.Auth, Budget: s.Budget, Logger: s.Logger, Runtime: n,
	}
	// Requests to peer nodes come from this address.
	if _, err = r.Register(r.URL()+"/"+native.Name, func(*host.Message) {}); err == nil {
		err = r.Registered(ctx)
	}
	if err != nil {
		r.Close()
		return nil, fmt.Errorf("start the queue service: %w", err)
	}
	return n, nil
}

func (n *nativeService) listen() {
	n.runtime.Listen(func(m *host.Message) {
		n.service.Handle(m.From, m.Bytes(), func(code uint64, a message.DestinationAnswer) {
			if m.WantsReply() {
				m.ReplyCode(code, delivery.Options{Value: a, Sliding: true})
			}
		})
	})
}

func (n *nativeService) close() {
	n.runtime.Close()
	n.service.Close()
	n.rooms.Close()
}

// Progress lets the queue service fit its timeouts to a client's link.
func (n *nativeService) Progress(client address.Address) pacing.Progress {
	return n.node.Progress(client)
}

// Send implements native.Runtime.
func (n *nativeService) Send(to, lane string, value []byte, lost func(error)) {
	n.SendTracked(to, lane, value, func(err error) {
		if err != nil {
			lost(err)
		}
	})
}

// SendTracked implements native.TrackingRuntime.
func (n *nativeService) SendTracked(to, lane string, value []byte, done func(error)) {
	sliding := delivery.Options{Value: value, Sliding: true}
	sent := n.runtime.Post(host.Draft{To: to, Lane: lane, Value: sliding, Deadline: deliveryTimeout})
	go func() {
		<-sent.Done()
		_, err := sent.Result()
		done(err)
	}()
}

func (n *nativeService) followPresence(ctx context.Context) {
	for e := range n.runtime.Events(ctx) {
		if p, ok := e.(host.PresenceChanged); ok {
			n.service.Present(p.Peer, p.Status == "live")
		}
	}
}

func (n *nativeService) followLogins(ctx context.Context, changes <-chan struct{}) {
	for sleep.For(ctx, reviewPause) == nil {
		select {
		case <-changes:
			n.service.Review()
		case <-ctx.Done():
		}
	}
}
