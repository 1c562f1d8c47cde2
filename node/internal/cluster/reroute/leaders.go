package reroute

import (
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// A follower answers its leader every second, and calls an election after four to nine seconds without it.
const (
	minSilence = 2 * time.Second
	maxSilence = 10 * time.Second
)

// lostFollower reports whether a follower has fallen silent recently. A server that stays down does not count, because
// it would keep the pause between two surveys long.
func lostFollower(group *jetstream.ClusterInfo) bool {
	return group != nil && slices.ContainsFunc(group.Replicas, func(follower *jetstream.PeerInfo) bool {
		return follower.Active > minSilence && follower.Active < maxSilence
	})
}

// successor returns the follower that should lead a stream because another one does not hear the leader, or "".
//
// NATS has no pre-vote, so a follower that is cut off from the leader deposes it through the server between them. The
// old leader may win the election, and be deposed again.
func successor(stream string, followers []string, rounds ...round) string {
	for _, cutOff := range followers {
		for _, candidate := range followers {
			fails := func(r round) bool {
				// A server that hears nothing may have no link at all, and then deposes nobody.
				unheard := len(r[cutOff]) > 0 && !r[cutOff][stream]
				return !unheard || !r[candidate][stream] || !r[candidate].exceed(r[cutOff])
			}
			if !slices.ContainsFunc(rounds, fails) {
				return candidate
			}
		}
	}
	return ""
}

// moveLeaders passes the leadership of each stream that needs it to its successor.
func (s *survey) moveLeaders(rounds ...round) {
	for stream, group := range s.groups {
		to := successor(stream, s.followers(group), rounds...)
		if to == "" {
			continue
		}
		conn := s.probes[to].conn
		name := conn.NATS.ConnectedServerName()
		conn.Logger.Warn("moving a stream's leader to a NATS server that reaches more of its replicas",
			"stream", stream, "from", group.Leader, "to", name)
		conn.MoveLeader(stream, name)
	}
}

// followers returns the IDs of the group's followers at which the survey listens.
func (s *survey) followers(group *jetstream.ClusterInfo) (ids []string) {
	for _, follower := range group.Replicas {
		for id, p := range s.probes {
			if p.conn.NATS.ConnectedServerName() == follower.Name {
				ids = append(ids, id)
			}
		}
	}
	return ids
}
