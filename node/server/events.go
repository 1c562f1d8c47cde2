package server

import (
	"context"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/cluster"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/events"
	"github.com/hyroute/hyroute/node/internal/rooms"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
)

// eventSources is the part of events that runs on every node, whoever owns the queues. Nil stands for no events.
type eventSources struct {
	config  destinations.Events
	members *events.Members
}

// newEventSources needs a cluster member whose mesh has not started, or nil.
func newEventSources(config destinations.Events, member *cluster.Member) *eventSources {
	if len(config.Publish) == 0 {
		return nil
	}
	var others *mesh.Mesh
	if member != nil {
		others = member.Mesh()
	}
	return &eventSources{config, events.NewMembers(others)}
}

func (e *eventSources) roomObserver() rooms.Observer {
	if e == nil || !e.config.Publishes("room.occupied") && !e.config.Publishes("member.joined") {
		return nil
	}
	return e.members
}

// stopping tells the queue owner that this node is about to disconnect its clients.
func (e *eventSources) stopping() {
	if e != nil {
		e.members.Stopping()
	}
}

// newPublisher returns the queue owner's part, or nil.
func (e *eventSources) newPublisher(
	ctx context.Context, s Services, logs *roomlog.Store, storage *storage,
) (*events.Publisher, error) {
	if e == nil {
		return nil, nil
	}
	o := events.Options{
		Config: e.config, Broker: s.Broker, Syntax: s.Resolver.Syntax(), Members: e.members, Logger: s.Logger,
	}
	if storage != nil {
		o.Allowed = storage.formats.eventsGate()
	}
	if e.config.Publishes("user.online") {
		o.Users = events.Users{Presence: s.Auth.Presence()}
	}
	p, err := events.New(o)
	if err != nil {
		return nil, err
	}
	_ = p.Allow(ctx) // before any log changes; Run tries again
	if e.config.Publishes("log.changed") {
		logs.OnChange(p.LogChanged)
	}
	return p, nil
}
