package accesstest

import (
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"testing"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/embedded"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

const (
	secret     = "a-secret-that-only-these-tests-use"
	peerDomain = "peer.localhost"
	anyPort    = "127.0.0.1:0"
)

// A site is the nodes of one domain, which many seeds use in turn.
type site struct {
	t        *testing.T
	settings destinations.Config
	configs  []server.Config
	nodes    []*server.Server
	peered   bool
	restarts bool
}

func newSite(t *testing.T, count int) *site {
	s := &site{t: t, nodes: make([]*server.Server, count), settings: destinations.Config{
		Auth:      destinations.Auth{JWT: &destinations.JWT{Secret: secret}},
		Node:      destinations.Node{Aliases: []string{"alias.example"}},
		Addresses: []destinations.Entry{{Name: "queue:///dead"}},
		Settings:  []destinations.Setting{{Match: "#", MaxDeliveryAttempts: 100, DeadLetter: "queue:///dead"}},
		Events:    destinations.Events{Publish: []string{"users"}},
	}}
	for range count {
		s.configs = append(s.configs, server.Config{
			Listen: anyPort, STOMP: anyPort, MQTT: anyPort, AMQP: anyPort, API: true, Settings: &s.settings,
		})
	}
	t.Cleanup(s.stop)
	return s
}

func (s *site) onAll(do func(i int)) {
	var group sync.WaitGroup
	for i := range s.nodes {
		group.Go(func() { do(i) })
	}
	group.Wait()
}

func (s *site) startNode(i int) {
	c := s.configs[i]
	c.InMemory = c.DataDir == "" && c.NATS == nil
	s.nodes[i] = must(server.Start(c))
}

func (s *site) start() { s.onAll(s.startNode) }
func (s *site) stop()  { s.onAll(func(i int) { s.nodes[i].Close() }) }

// addPeer starts an open node of another domain, so that only this site's permissions count.
func (s *site) addPeer() {
	s.peered, s.configs[0].Listen = true, ports.Reserve(s.t, 1)[0]
	s.settings.Node.Key = filepath.Join(s.t.TempDir(), "node.key")
	must(identity.LoadOrNew(s.settings.Node.Key))
	peers := map[string]destinations.Peer{"localhost": {URL: "ws://" + s.configs[0].Listen + "/ws"}}
	peer := must(server.Start(server.Config{
		Domain: peerDomain, Listen: anyPort, Settings: &destinations.Config{Peers: peers, Events: s.settings.Events},
		InMemory: true,
	}))
	s.t.Cleanup(peer.Close)
	url := fmt.Sprintf("ws://127.0.0.1:%d/ws", peer.Addr(server.HTTP).(*net.TCPAddr).Port)
	s.settings.Peers = map[string]destinations.Peer{peerDomain: {URL: url}}
}

// seedsPerSite bounds what earlier seeds leave on a node, such as offline sessions, which each reload visits.
const seedsPerSite = 50

// play runs seeds on sites of their own until one fails, and logs how often each kind of event happened.
func play(t *testing.T, count int, setUp func(*testing.T) *site) {
	var mu sync.Mutex
	total, end := map[string]int{}, tier.FirstSeed()+count
	t.Cleanup(func() { t.Log(total) })
	for first := tier.FirstSeed(); first < end; first += seedsPerSite {
		t.Run(fmt.Sprint("from ", first), func(t *testing.T) {
			t.Parallel()
			s, tally := setUp(t), map[string]int{}
			s.start()
			for seed := first; seed < min(first+seedsPerSite, end); seed++ {
				if err := newRun(s, seed, tally).play(); err != nil {
					t.Fatalf("seed %d (repeat: TIER=integration FIRST_SEED=%[1]d SEEDS=1): %v", seed, err)
				}
				tally["seeds"]++
			}
			mu.Lock()
			defer mu.Unlock()
			for event, n := range tally {
				total[event] += n
			}
		})
	}
}

// seedCount gives a slow test its share of SEEDS.
func seedCount(usual, divisor int) int {
	return max(tier.Seeds(usual*divisor)/divisor, 1)
}

func TestOneNode(t *testing.T) {
	tier.Integration(t)
	play(t, seedCount(100, 1), func(t *testing.T) *site {
		s := newSite(t, 1)
		s.addPeer()
		return s
	})
}

func TestRestarts(t *testing.T) {
	tier.Integration(t)
	play(t, seedCount(8, 20), newRestartingSite)
}

func newRestartingSite(t *testing.T) *site {
	dir := t.TempDir() // first, so that it is removed after the node has stopped
	s := newSite(t, 1)
	s.configs[0].DataDir, s.restarts = dir, true
	return s
}

func TestCluster(t *testing.T) {
	tier.Integration(t)
	play(t, seedCount(5, 10), newCluster)
}

func newCluster(t *testing.T) *site {
	members := embedded.Members(t, 3, server.Config{}) // first, so that the folders are removed after the nodes stop
	s := newSite(t, len(members))
	for i, member := range members {
		c := &s.configs[i]
		c.DataDir = member.DataDir
		c.Cluster = member.Cluster
		c.ClusterTimeout = timeouts.Long
	}
	return s
}
