package httpapi

import (
	"context"
	"errors"
	"slices"

	"github.com/hyroute/hyroute/node/internal/rooms"
)

// broadcast starts a broadcast to a room. Within a batch, it runs after the previous broadcast to the same room, and
// concurrently with those to other rooms.
func (s *Service) broadcast(c *call) pending {
	ctx, cancel := context.WithTimeout(s.ctx, c.timeout)
	room := c.name
	v := c.value
	previous := c.broadcasts[c.name]
	ended := make(chan struct{})
	if c.broadcasts != nil {
		c.broadcasts[room] = ended
	}
	var result *response
	go func() {
		defer close(ended)
		defer cancel()
		if previous != nil {
			<-previous
		}
		recipients, err := s.options.Rooms.Broadcast(ctx, c.caller.login, room, v.form, v.body)
		result = roomResponse(map[string]int{"recipients": recipients}, err)
	}()
	return func() *response {
		<-ended
		return result
	}
}

func (s *Service) listRooms(c *call) *response {
	filter, err := s.options.Rooms.AdmitListing(c.caller.login, c.query.Get("match"))
	if err != nil {
		return roomResponse(nil, err)
	}
	ctx, cancel := context.WithTimeout(s.ctx, c.timeout)
	defer cancel()
	found, complete, err := s.options.Rooms.List(ctx, c.caller.login, filter.Matches, c.query.Get("after"), c.limit+1)
	body := pageOf("rooms", slices.Values(found), c.limit, func(r rooms.ListedRoom) (string, any) { return r.Name, r })
	body["complete"] = complete
	return roomResponse(withWarning(body, filter.Warning), err)
}

func (s *Service) members(c *call) *response {
	members, complete, err := s.options.Rooms.Members(c.caller.login, c.name)
	return roomResponse(map[string]any{"members": members, "complete": complete}, err)
}

func (s *Service) remove(c *call) *response {
	removed, err := s.options.Rooms.Remove(c.caller.login, c.name, c.member)
	if err == nil && removed == 0 {
		return failure(404, "not-found", "not-found", "%.200q is not a member of this room", c.member)
	}
	return roomResponse(map[string]int{"removed": removed}, err)
}

func roomResponse(body any, err error) *response {
	switch {
	case err == nil:
		return jsonResponse(body)
	case errors.Is(err, rooms.ErrUnconfirmed):
		return problem{Code: "expired", Text: err.Error(), Maybe: true}.response(504)
	case errors.Is(err, rooms.ErrInDoubt):
		return problem{Code: "no-message-node", Reason: "unavailable", Text: err.Error(), Maybe: true}.response(503)
	}
	status, answer := rooms.Refusal(err)
	return refused(status, problem{Reason: answer.Reason, Text: answer.Text})
}
