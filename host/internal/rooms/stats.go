package rooms

import (
	"maps"
	"slices"
	"strings"
)

// Stats describe one membership. See host.RoomStats.
type Stats struct {
	Name    string
	Members int
	Direct  bool
	Reason  string
	Waiting int
}

// Stats returns those of all memberships, ordered by name.
func (c *Client) Stats() (all []Stats) {
	c.mu.Lock()
	memberships := slices.Collect(maps.Values(c.memberships))
	c.mu.Unlock()
	for _, m := range memberships {
		if m.Err() == nil {
			all = append(all, statsOf(m))
		}
	}
	slices.SortFunc(all, func(a, b Stats) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func statsOf(m *Membership) Stats {
	m.monitor.Lock()
	defer m.monitor.Unlock()
	publisher := &m.state.Publisher
	return Stats{
		Name: m.name, Members: len(m.state.Roster.peers.all) + 1, Direct: publisher.Direct(), Reason: publisher.reason(),
		Waiting: m.state.Events.count(),
	}
}
