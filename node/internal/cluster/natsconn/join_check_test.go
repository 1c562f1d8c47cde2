package natsconn

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// awaitLeader returns the index of the server that leads the cluster, and the peer ids of the voters.
func awaitLeader(ctx context.Context, t *testing.T, servers []*Server) (leader int, voters []string) {
	t.Helper()
	for sleep.For(ctx, 20*time.Millisecond) == nil {
		for i, s := range servers {
			if running := s.running.Load(); running.JetStreamIsLeader() {
				voters = []string{s.peerID()}
				for _, peer := range must(running.Jsz(&server.JSzOptions{})).Meta.Replicas {
					voters = append(voters, peer.Peer)
				}
				return i, voters
			}
		}
	}
	t.Fatal("the cluster has no leader with the awaited voters")
	return 0, nil
}

// Release 0.2.0 started a server of any name without Admit, which gave it a vote but no replica.
func TestAStartingMemberRemovesTheVoteOfAStoppedNonMember(t *testing.T) {
	tier.Integration(t)
	if err := CheckClusterSupport(); err != nil {
		t.Skip(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeouts.Long)
	defer cancel()
	addresses := ports.Reserve(t, clusterSize+1)
	var configs []Embedded
	for i, name := range []string{"a", "b", "c", "stray"} {
		cluster := &Cluster{Listen: addresses[i], Members: addresses[:clusterSize]}
		configs = append(configs, Embedded{Dir: t.TempDir(), Name: name, Cluster: cluster})
	}
	start := func(i int) *Server {
		s := must(configs[i].Start())
		t.Cleanup(s.Close)
		return s
	}
	members := []*Server{start(0), start(1), start(2)}
	conn := must(members[0].Connect("localhost"))
	must(conn.Bucket(ctx, jetstream.KeyValueConfig{Bucket: "data"}))
	conn.Close()

	stray := start(clusterSize)
	var leader int
	var voters []string
	for !slices.Contains(voters, stray.peerID()) {
		_, voters = awaitLeader(ctx, t, append(members[:clusterSize:clusterSize], stray))
	}
	stray.Close()

	// A start may miss the leader's report, and then leaves the removal to the next one.
	leader, voters = awaitLeader(ctx, t, members)
	for starts := 0; starts < 5 && slices.Contains(voters, stray.peerID()); starts++ {
		follower := (leader + 1) % clusterSize // two of four voters could not elect another leader
		members[follower].Close()
		if err := configs[follower].Admit(ctx, false); err != nil {
			t.Fatal(err)
		}
		members[follower] = start(follower)
		leader, voters = awaitLeader(ctx, t, members)
	}
	want := []string{peerID("a"), peerID("b"), peerID("c")}
	slices.Sort(want)
	slices.Sort(voters)
	if !slices.Equal(voters, want) {
		t.Errorf("the voters are %q, want %q", voters, want)
	}
}
