package rooms

import (
	"context"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/node/auth"
)

// A ListedRoom describes a room that has members.
type ListedRoom struct {
	Name    string `json:"room"`
	Members int    `json:"members"`
}

// List returns up to limit rooms, ordered by name, whose names sort after the given one and pass include. It omits
// rooms that the login could not join. complete is false while former members may still return.
func (s *Service) List(
	ctx context.Context, login *auth.Login, include func(room string) bool, after string, limit int,
) (rooms []ListedRoom, complete bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	all, err := s.listAll(ctx, after)
	for err != nil && s.pause(ctx) {
		all, err = s.listAll(ctx, after)
	}
	if err != nil {
		return nil, false, err
	}
	rooms = slices.DeleteFunc(all.Rooms, func(r ListedRoom) bool {
		if !include(r.Name) {
			return true
		}
		_, denied := s.gate.access(login, r.Name)
		return denied != nil
	})
	slices.SortFunc(rooms, func(a, b ListedRoom) int { return strings.Compare(a.Name, b.Name) })
	return rooms[:min(limit, len(rooms))], !all.Incomplete, nil
}

// listAll collects the rooms of every service that has partitions. It fails unless the replies cover each partition
// exactly once.
func (s *Service) listAll(ctx context.Context, after string) (all result, err error) {
	c := s.coordinator
	if c == nil {
		return s.listOwn(after)
	}
	table := c.table()
	for i, at := range table {
		if slices.Index(table[:], at) < i {
			continue
		}
		r, err := c.executeAt(ctx, at, &call{Do: doList, Room: after})
		if err != nil {
			return all, err
		}
		if all.Partitions&r.Partitions != 0 {
			return all, errMoving
		}
		all.Partitions |= r.Partitions
		all.Rooms = append(all.Rooms, r.Rooms...)
		all.Incomplete = all.Incomplete || r.Incomplete
	}
	if all.Partitions != allPartitions {
		return all, errMoving
	}
	return all, nil
}

// listOwn lists this service's rooms. The counts include members that are expected back after a move.
func (s *Service) listOwn(after string) (r result, err error) {
	counts := map[string]int{}
	err = auth.ErrDraining
	s.locked(func() {
		err = nil
		for i, p := range s.partitions {
			if p == nil {
				continue
			}
			r.Partitions.add(i)
			r.Incomplete = r.Incomplete || p.awaitsReturns()
			for name := range p.before.Rooms {
				counts[name] = len(p.expected(name))
			}
		}
		for name, room := range s.rooms {
			counts[name] += len(room.members)
		}
	})
	for name, members := range counts {
		if name > after && members > 0 {
			r.Rooms = append(r.Rooms, ListedRoom{name, members})
		}
	}
	return r, err
}
