package conservationtest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

const (
	subscribersPerDomain = 50
	subscriptionLimit    = 12
	unwanted             = "unwanted"
)

// A subscriber is a program with one non-durable, durable or federated subscription, perhaps with a pattern or a
// selector. It plays one seed.
type subscriber struct {
	run
	t         *testing.T
	publisher *host.Runtime
	url       string
	topic     string // or a pattern
	selector  string
	options   host.Options
	durable   string
	router    *testbed.Router
	runtime   *host.Runtime
	stall     sync.Mutex // held while the handler must wait
	got       sync.Map
	told      atomic.Bool
	confirmed []string // since the last check
}

// Each subscriber gets every confirmed message or is told. The seeds share their domain's crashes and failovers.
func TestSubscribersGetAllOrAreTold(t *testing.T) {
	tier.Integration(t)
	end := tier.FirstSeed() + tier.Seeds(24)
	for first := tier.FirstSeed(); first < end; first += subscribersPerDomain {
		t.Run(fmt.Sprint("from ", first), func(t *testing.T) {
			t.Parallel()
			size := 1 + 2*((first-1)/subscribersPerDomain%2)
			playSubscribers(t, size, first, min(first+subscribersPerDomain, end))
		})
	}
}

// startPeers starts a domain whose nodes keep their ports, and a node of another domain.
func startPeers(t *testing.T, size int, random *rand.Rand) (d domain, peerURL string) {
	listen := ports.Reserve(t, 1)[0]
	peerURL = "ws://" + listen + "/ws"
	config := fmt.Sprintf("{addressSettings: [{match: '#', maxMessages: %d, whenFull: drop}], "+
		"peers: {peer.localhost: {url: %q}}}", subscriptionLimit, peerURL)
	isFirst := true // the publisher and the peer use it, and need a current node
	d = startDomain(t, size, config, func(n *testbed.Node) {
		n.Args[slices.Index(n.Args, "--listen")+1] = ports.Reserve(t, 1)[0]
		if *released != "" && !isFirst && random.IntN(3) > 0 {
			n.Args[0] = *released
		}
		isFirst = false
	})
	settings := &destinations.Config{Peers: map[string]destinations.Peer{"localhost": {URL: d.Nodes[0].URL()}}}
	peer := server.Config{Domain: "peer.localhost", Listen: listen, Settings: settings, InMemory: true}
	t.Cleanup(must(server.Start(peer)).Close)
	return d, peerURL
}

func playSubscribers(t *testing.T, size, first, end int) {
	d, peerURL := startPeers(t, size, rand.New(rand.NewPCG(uint64(first), 1)))
	publisher := must(host.Connect(t.Context(), d.Nodes[0].URL(), host.Options{NoDirect: true}))
	defer publisher.Close()
	current := slices.DeleteFunc(slices.Clone(d.Nodes), func(n *testbed.Node) bool { return n.Args[0] == *released })
	var all []*subscriber
	for seed := first; seed < end; seed++ {
		s := &subscriber{t: t, publisher: publisher, url: current[seed/3%len(current)].URL()}
		s.Rand, s.prefix = rand.New(rand.NewPCG(uint64(seed), 0)), fmt.Sprint("s", seed)
		s.topic = s.prefix + pick(&s.run, ".news", ".*", ".#")
		s.selector = pick(&s.run, "", "wanted = true")
		s.options = host.Options{Key: must(identity.New()), NoDirect: true}
		switch seed % 3 {
		case 1:
			s.durable = "mine"
		case 2:
			s.url, s.options.Domain, s.topic = peerURL, "peer.localhost", "topic://localhost/"+s.topic
		}
		s.router = testbed.StartRouter(t, s.url)
		all = append(all, s)
	}
	onAll := func(do func(*subscriber)) {
		var group sync.WaitGroup
		for _, s := range all {
			group.Go(func() { s.try(func() { do(s) }) })
		}
		group.Wait()
	}
	onAll((*subscriber).start)
	for round := range 3 {
		onAll((*subscriber).fail)
		if round == 1 {
			d.killOwner()
		}
		onAll((*subscriber).recoverAndCheck)
	}
	for _, s := range all {
		if s.runtime != nil {
			s.runtime.Close()
		}
		if s.err != nil {
			t.Errorf("%s: %v", s.topic, s.err)
		}
	}
}

func (s *subscriber) start() {
	s.runtime = must(host.Connect(s.t.Context(), s.router.URL, s.options))
	events := s.runtime.Events(s.t.Context())
	go func() {
		for event := range events {
			if _, missed := event.(host.Missed); missed {
				s.told.Store(true)
			}
		}
	}()
	must(s.runtime.Topic(s.topic).Subscribe(s.t.Context(), func(m *host.Delivered) error {
		s.stall.Lock()
		defer s.stall.Unlock()
		if m.Text() == unwanted {
			s.t.Errorf("%s: the selector has passed an unwanted message", s.topic)
		}
		s.got.Store(m.Text(), nil)
		return nil
	}, host.ConsumeOptions{Durable: s.durable, Selector: s.selector}))
}

func (s *subscriber) publish() {
	id := fmt.Sprint(s.next())
	topic := s.publisher.Topic(s.prefix + ".news")
	if s.selector != "" && s.chance(30) {
		must(0, topic.Publish(s.t.Context(), unwanted))
	}
	properties := host.Properties{Values: map[string]any{"wanted": true}, Retain: s.chance(20)}
	must(0, topic.Publish(s.t.Context(), id, properties))
	s.confirmed = append(s.confirmed, id)
}

// fail keeps the program from receiving, while more or less than the subscription holds is published.
func (s *subscriber) fail() {
	fault := pick(&s.run, "stall", "outage", "stop")
	count := s.IntN(2 * subscriptionLimit)
	s.logf("%s, and %d messages", fault, count)
	if fault == "outage" {
		s.router.PointAt("ws://" + ports.Reserve(s.t, 1)[0] + "/ws")
		s.router.Cut()
	} else if fault == "stop" && s.durable != "" {
		s.runtime.Close()
		s.runtime = nil
	}
	s.stall.Lock()
	for range count {
		s.publish()
	}
}

func (s *subscriber) recoverAndCheck() {
	s.stall.Unlock()
	s.router.PointAt(s.url)
	if s.runtime == nil {
		s.start()
	}
	has := func(id string) bool {
		_, found := s.got.Load(id)
		return found
	}
	before := len(s.confirmed)
	await(func() string {
		if slices.ContainsFunc(s.confirmed[before:], has) {
			return ""
		}
		s.publish()
		return "it receives no more"
	})
	await(func() string {
		s.confirmed = slices.DeleteFunc(s.confirmed, has)
		if len(s.confirmed) > 0 && !s.told.Load() {
			return fmt.Sprintf("LOST without a warning: %v", s.confirmed)
		}
		return ""
	})
	s.confirmed = nil
	s.told.Store(false)
}
