package httpapi

import (
	"context"
	"errors"
	"math"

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

var roomListing = listing[rooms.ListedRoom]{
	field: "rooms",
	figures: map[string]func(rooms.ListedRoom) float64{
		"members": func(r rooms.ListedRoom) float64 { return float64(r.Members) },
	},
}

func (s *Service) listRooms(c *call) *response {
	filter, err := s.options.Rooms.AdmitListing(c.caller.login, c.query.Get("match"))
	if err != nil {
		return roomResponse(nil, err)
	}
	if refusal := roomListing.checkSort(c); refusal != nil {
		return refusal
	}
	ctx, cancel := context.WithTimeout(s.ctx, c.timeout)
	defer cancel()
	search := searchOf(c)
	include := func(room string) bool { return filter.Matches(room) && search.finds(room) }
	page, err := roomListing.read(s, c, c.query.Get("after"), func(add func(string, rooms.ListedRoom)) (summary, error) {
		found, complete, err := s.options.Rooms.List(ctx, c.caller.login, include, "", math.MaxInt)
		for _, room := range found {
			add(room.Name, room)
		}
		return summary{"complete": complete}, err
	})
	return roomResponse(withWarning(roomListing.body(page), filter.Warning), err)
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
