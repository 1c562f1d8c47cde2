package rooms_test

import (
	"slices"
	"sync"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/embedded"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

func startMembers(t *testing.T, shared server.Config) (sites []*site) {
	var starts sync.WaitGroup
	for _, config := range embedded.Members(t, 3, shared) {
		s := newSite(t, config)
		sites = append(sites, s)
		starts.Go(s.start)
	}
	starts.Wait()
	return sites
}

func awaitOwner(t *testing.T, sites []*site) (owner int) {
	eventually(t, "a node owns the rooms", func() bool {
		owner = slices.IndexFunc(sites, func(s *site) bool { return s.node.Load().Services().Broker != nil })
		return owner >= 0
	})
	return owner
}

func TestClusterFailoverUnderTraffic(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	settings := &destinations.Config{Auth: destinations.Auth{JWT: &destinations.JWT{Secret: secret}}}
	sites := startMembers(t, server.Config{RoomGrace: longGrace, Settings: settings})

	var members []*member
	for i, name := range []string{"a", "b", "c"} {
		o := as(name, destinations.Right{Pattern: "rooms.#", Send: true, Consume: true, Manage: true})
		o.Name = name
		members = append(members, sites[i].join(name, []int{0, 16, 0}[i], o))
		for _, m := range members[:i] {
			m.expect("join " + name)
		}
	}
	owner := awaitOwner(t, sites)
	underTraffic(members, func() {
		members[owner].client.site.Store(sites[(owner+1)%3])
		sites[owner].stop()
		for _, m := range members {
			check(t, m.SetState(m.ctx, m.name))
		}
	})

	// Both use a node that may not be the one with the rooms.
	for i := range 2 {
		reader := sites[(owner+1+i)%3].join("reader", 16, as("reader", observer))
		members[1].say("welcome")
		reader.expect("b: welcome")
		wantError(t, reader.Broadcast(reader.ctx, 1), host.Refused, "read-only")
		check(t, members[0].Remove(reader.ctx, reader.Self().ID))
		reader.expectRemoval()
		members[1].expect("join reader", "removed reader")
	}
}
