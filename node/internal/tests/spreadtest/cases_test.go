package spreadtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/embedded"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/server"
)

const siteSettings = `
addressSettings:
  - {match: "strict.#", whenFull: refuse, maxMessages: 2}
  - {match: "tightened", whenFull: %s}
users:
  - name: backend
    keys: [%s]
    rights: [{pattern: "#", send: true, consume: true, createAddress: true}]
  - name: reader
    keys: [%s]
    rights: [{pattern: "%s", consume: true, createAddress: true}]
`

// A site is a cluster with a backend at the queue owner, and a reader at another node.
type site struct {
	*testing.T
	cluster      *embedded.Cluster
	config       string
	owner, other int
	backendKey   *identity.Key
	readerKey    *identity.Key
	backend      *client
	reader       *client
	router       *testbed.Router // the reader's

	readable, whenFull string // see siteSettings
}

// The cases share a cluster, which takes seconds to start.
func TestAtAnotherNodeThanTheOwner(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	config := filepath.Join(t.TempDir(), "node.yaml")
	shared := server.Config{ConfigFile: config, Metrics: testbed.AnyPort, ClusterTimeout: timeouts.Short}
	cluster := embedded.NewCluster(t, clusterSize, shared)
	newSite(t, cluster, config).writeSettings()
	cluster.Start()
	for name, play := range map[string]func(*site){
		"a rejected message becomes a dead letter":   rejectMessage,
		"a full subscription refuses publishers":     fillSubscription,
		"a reload makes a topic refuse publishers":   tightenTopic,
		"a large retained message arrives":           retainLargeMessage,
		"a subscriber moves with a retained message": moveWithRetainedMessage,
		"a subscriber moves with a large backlog":    moveWithBacklog,
		"a permission is withdrawn":                  withdrawPermission,
		"a permission is withdrawn during an outage": withdrawPermissionOffline,
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, cluster, config)
			s.reload()
			s.connect()
			play(s)
		})
	}
}

func rejectMessage(s *site) {
	letters, handler := newInbox()
	_, err := s.backend.Queue("dead-letters").Consume(s.Context(), handler)
	testbed.Check(s, err)
	_, err = s.reader.Topic("orders").Subscribe(s.Context(), func(*host.Delivered) error {
		return host.Permanent(errors.New("no such article"))
	})
	testbed.Check(s, err)
	s.awaitConsumers(1, 1)
	s.publish("orders", "bad", host.Properties{Headers: map[string]string{"shop": "north"}})
	letter := s.expect(letters, "bad")
	if letter.Headers["shop"] != "north" || !strings.Contains(fmt.Sprint(letter.Headers), "no such article") {
		s.Errorf("the dead letter has the headers %v", letter.Headers)
	}
	testbed.Eventually(s, "the reader's node has given up the message", func() bool {
		return s.metric(s.other, "messages_waiting")+s.metric(s.other, "messages_unacknowledged") == 0
	})
	if count := s.metric(s.other, "messages_dead_lettered_total"); count != 1 {
		s.Errorf("the reader's node counts %d dead letters", count)
	}
}

func fillSubscription(s *site) {
	got := make(chan *host.Delivered) // holds up the handler
	_, err := s.reader.Topic("strict.*").Subscribe(s.Context(), func(d *host.Delivered) error {
		select {
		case got <- d:
		case <-s.Context().Done():
		}
		return nil
	}, host.ConsumeOptions{Credit: 1})
	testbed.Check(s, err)
	s.awaitConsumers(1, 0)
	accepted := 0
	for ; accepted < 10; accepted++ {
		ctx, cancel := context.WithTimeout(s.Context(), 5*time.Second) // the publisher waits for room that long
		err = s.backend.Topic("strict.a").Publish(ctx, fmt.Sprint(accepted))
		cancel()
		if err != nil {
			break
		}
	}
	if err == nil || accepted < 2 || !strings.Contains(err.Error(), "full") {
		s.Fatalf("after %d messages, the publisher got %v", accepted, err)
	}
	for n := range accepted {
		s.expect(got, fmt.Sprint(n))
	}
}

func tightenTopic(s *site) {
	got := s.subscribe("tightened")
	s.awaitConsumers(0, 1)
	s.whenFull = "refuse"
	s.reload()
	s.publish("tightened", "during")
	s.awaitConsumers(1, 0)
	s.publish("tightened", "after")
	s.expect(got, "during")
	s.expect(got, "after")
	s.expectNoWarning("tightened")
}

func retainLargeMessage(s *site) {
	large := strings.Repeat("x", 100<<10)
	s.publish("map", large, host.Properties{Retain: true})
	got := s.subscribe("map")
	s.publish("map", "next")
	if !s.expect(got, large).Retain {
		s.Error("the first message is not marked as retained")
	}
	s.expect(got, "next")
	s.awaitConsumers(1, 0)
	s.expectNoWarning("map")
}

// The first node never hears that the retained message is handled, so it may come again.
func moveWithRetainedMessage(s *site) {
	s.publish("score", "0:0", host.Properties{Retain: true})
	got, handler := newInbox()
	moved := make(chan struct{})
	_, err := s.reader.Topic("score").Subscribe(s.Context(), func(d *host.Delivered) error {
		select {
		case <-moved:
		case <-s.Context().Done():
		}
		return handler(d)
	})
	testbed.Check(s, err)
	s.goOffline()
	s.publish("score", "foul")
	s.returnToThirdNode()
	s.awaitConsumers(0, 1)
	close(moved)
	s.publish("score", "corner")
	s.expect(got, "0:0")
	next := s.next(got)
	if next.Retain && next.Redelivered {
		next = s.next(got)
	}
	if next.Text() != "foul" {
		s.Fatalf("got %q instead of what was published during the move", next.Text())
	}
	s.expect(got, "corner")
	s.expectNoWarning("score")
}

// The backlog needs several fetches, and exceeds the window of the link between the nodes.
func moveWithBacklog(s *site) {
	const count = 60
	text := func(n int) string { return fmt.Sprint(n, strings.Repeat("x", 50<<10)) }
	got := s.subscribe("photos")
	s.goOffline()
	for n := range count {
		s.publish("photos", text(n))
	}
	s.returnToThirdNode()
	for n := range count {
		s.expect(got, text(n))
	}
	s.awaitConsumers(0, 1)
	s.expectNoWarning("photos")
}

func withdrawPermission(s *site) {
	got := s.subscribeToSecrets("secrets")
	s.permit("nothing")
	s.awaitConsumers(1, 0)
	s.publish("secrets", "meanwhile")
	s.permit("#")
	s.expectOnlyLaterSecrets("secrets", got)
}

// No node serves the reader at that time, so only the past rules can tell.
func withdrawPermissionOffline(s *site) {
	got := s.subscribeToSecrets("plans")
	s.goOffline()
	s.awaitConsumers(1, 0)
	s.permit("nothing")
	s.publish("plans", "meanwhile")
	s.permit("#")
	s.router.PointAt(s.cluster.Nodes[s.other].URL())
	s.expectOnlyLaterSecrets("plans", got)
}

func (s *site) subscribeToSecrets(topic string) <-chan *host.Delivered {
	s.Helper()
	got := s.subscribe(topic)
	s.awaitConsumers(0, 1)
	s.publish(topic, "before")
	s.expect(got, "before")
	// This subscription keeps the history alive, at the owner too.
	_, err := s.backend.Topic(topic).Subscribe(s.Context(), func(*host.Delivered) error { return nil })
	testbed.Check(s, err)
	return got
}

func (s *site) expectOnlyLaterSecrets(topic string, got <-chan *host.Delivered) {
	s.Helper()
	testbed.Eventually(s, "the reader is warned", func() bool { return s.reader.warnings(topic) > 0 })
	s.awaitConsumers(1, 1)
	s.publish(topic, "after")
	s.expect(got, "after")
}

func newSite(t *testing.T, cluster *embedded.Cluster, config string) *site {
	s := &site{T: t, cluster: cluster, config: config, readable: "#", whenFull: "drop"}
	var err error
	s.backendKey, err = identity.New()
	testbed.Check(t, err)
	s.readerKey, err = identity.New()
	testbed.Check(t, err)
	return s
}

func (s *site) writeSettings() {
	text := fmt.Sprintf(siteSettings, s.whenFull, s.backendKey.ID(), s.readerKey.ID(), s.readable)
	testbed.Check(s, os.WriteFile(s.config, []byte(text), 0o600))
}

func (s *site) reload() {
	s.writeSettings()
	for _, node := range s.cluster.Nodes {
		testbed.Check(s, node.Reload())
	}
}

func (s *site) permit(pattern string) {
	s.readable = pattern
	s.reload()
}

func (s *site) connect() {
	s.owner = s.cluster.Owner()
	s.other = (s.owner + 1) % clusterSize
	testbed.Eventually(s, "the previous case's consumers have ended", func() bool {
		return s.metric(0, "consumers")+s.metric(1, "consumers")+s.metric(2, "consumers") == 0
	})
	s.router = testbed.StartRouter(s, s.cluster.Nodes[s.other].URL())
	s.backend = connect(s.T, s.cluster.Nodes[s.owner].URL(), host.Options{Key: s.backendKey})
	s.reader = connect(s.T, s.router.URL, host.Options{Key: s.readerKey})
}

func (s *site) goOffline() {
	s.router.PointAt(ports.Reserve(s, 1)[0])
	s.router.Cut()
}

func (s *site) returnToThirdNode() {
	s.other = (s.other + 1) % clusterSize
	s.router.PointAt(s.cluster.Nodes[s.other].URL())
}

func (s *site) metric(node int, name string) int {
	url := fmt.Sprint("http://", s.cluster.Nodes[node].Addr(server.Metrics), "/metrics")
	return testbed.Metrics(url)["hyroute_"+name]
}

func (s *site) awaitConsumers(atOwner, atOther int) {
	s.Helper()
	what := fmt.Sprintf("the owner has %d consumers, and the reader's node %d", atOwner, atOther)
	testbed.Eventually(s, what, func() bool {
		return s.metric(s.owner, "consumers") == atOwner && s.metric(s.other, "consumers") == atOther
	})
}

func (s *site) publish(topic, text string, p ...host.Properties) {
	s.Helper()
	testbed.Check(s, s.backend.Topic(topic).Publish(s.Context(), text, p...))
}

func newInbox() (<-chan *host.Delivered, func(*host.Delivered) error) {
	inbox := make(chan *host.Delivered, 16)
	return inbox, func(d *host.Delivered) error {
		inbox <- d
		return nil
	}
}

func (s *site) subscribe(topic string) <-chan *host.Delivered {
	s.Helper()
	inbox, handler := newInbox()
	_, err := s.reader.Topic(topic).Subscribe(s.Context(), handler)
	testbed.Check(s, err)
	return inbox
}

func (s *site) next(inbox <-chan *host.Delivered) *host.Delivered {
	s.Helper()
	select {
	case d := <-inbox:
		return d
	case <-time.After(timeouts.Short):
		s.Fatal("no message has arrived")
		return nil
	}
}

func (s *site) expect(inbox <-chan *host.Delivered, text string) *host.Delivered {
	s.Helper()
	d := s.next(inbox)
	if d.Text() != text {
		s.Fatalf("got %.20q, want %.20q", d.Text(), text)
	}
	return d
}

func (s *site) expectNoWarning(topic string) {
	s.Helper()
	if s.reader.warnings(topic) > 0 {
		s.Error("the reader was warned of a loss")
	}
}
