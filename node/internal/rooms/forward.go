package rooms

import (
	"context"
	"encoding/json"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/delivery"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/auth"
)

const (
	// forwardTimeout is short, because the member can still repeat its join at the room's service.
	forwardTimeout = 500 * time.Millisecond
	maxForwards    = 256
)

// forwardJoin passes a redirected join to the room's service, which spares the member a round trip on its own link. It
// then answers with the redirect. After any failure the member repeats the join itself, and so gets the service's own
// refusal.
func (c *coordinator) forwardJoin(m *host.Message, room string, redirect roomwire.Answer) {
	reply := func() { m.ReplyDraft(200, host.Draft{Value: redirect, Internal: delivery.Options{Sliding: true}}) }
	if c.forwards.Add(1) > maxForwards {
		c.forwards.Add(-1)
		reply()
		return
	}
	q := &call{Do: doJoin, Room: room, Member: m.From, Body: m.Bytes()}
	q.Service = redirect.Service
	q.Ticket = redirect.Proof
	go func() {
		defer c.forwards.Add(-1)
		ctx, cancel := context.WithTimeout(c.service.ctx, forwardTimeout)
		defer cancel()
		_, err := c.executeAt(ctx, c.table()[partitionOf(room)], q)
		redirect.Joined = err == nil
		reply()
	}()
}

// joinForwarded serves a join that the queue owner has passed on, as if its member had sent it here.
func (s *Service) joinForwarded(forwarded *call) error {
	if forwarded.Service != s.endpoint.Address() { // the member is directed elsewhere
		return errMoving
	}
	var q roomwire.Request
	if err := json.Unmarshal(forwarded.Body, &q); err != nil {
		return err
	}
	q.Proof = forwarded.Ticket
	err := auth.ErrDraining
	s.feeder.Serve(func() { _, err = s.serve(forwarded.Member, &q) })
	return err
}
