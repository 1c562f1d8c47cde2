package crowdtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/server"
)

const (
	topicLimit = 20
	signingKey = "a key that only these tests use to sign tokens"
	allowAll   = `{"message": {"rules": [{"decision": true}]}}`
)

// A subscriber has one subscription, and a link of its own.
type subscriber struct {
	options  host.ConsumeOptions
	runtime  *host.Runtime
	router   *testbed.Router
	warnings atomic.Int64
	slow     atomic.Bool
	first    int // the first message that was published after it had subscribed

	mu     sync.Mutex
	got    map[int]bool
	last   map[string]int // by group
	failed map[int]bool
	motto  string // the latest retained message
}

// wants reports whether a message is meant for the subscriber. The selector takes one in three.
func (s *subscriber) wants(n int) bool { return n >= s.first && (s.options.Selector == "" || n%3 == 0) }

// handle fails once for some messages of groups. It checks that each group, and all without one, are in order.
func (s *subscriber) handle(a *audience, m *host.Delivered) error {
	for s.slow.Load() {
		time.Sleep(time.Second)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n, err := strconv.Atoi(strings.TrimSpace(m.Text()))
	if err != nil {
		s.motto = m.Text()
		return nil
	}
	if _, secret := a.secrets.Load(n); secret || !s.wants(n) {
		a.t.Errorf("%+v got message %d, which was not meant for it", s.options, n)
	}
	if m.Group != "" && n%17 == 0 && !s.failed[n] {
		s.failed[n] = true
		return errors.New("try again")
	}
	ordered := m.Group != "" || s.options.Concurrency == 0
	if s.options.Durable == "" && (s.got[n] || ordered && n < s.last[m.Group]) {
		a.t.Errorf("%+v got message %d after %d", s.options, n, s.last[m.Group])
	}
	s.got[n] = true
	s.last[m.Group] = n
	return nil
}

func (s *subscriber) has(n int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.got[n]
}

func (s *subscriber) latestMotto() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.motto
}

// An audience is a node with a publisher and all kinds of subscriber.
type audience struct {
	t         *testing.T
	random    *rand.Rand
	config    server.Config
	node      *bubble.Node
	publisher *host.Runtime
	all       []*subscriber
	next      int
	secrets   sync.Map // its keys are the messages that no subscriber was permitted to read
	motto     string   // the retained message
	tokenLife time.Duration
}

// After each drawn fault, every subscriber has all messages or was told, and gets the next one. A fault that can lose
// nothing causes no warning, and no non-durable subscriber gets a message twice or out of order. None gets what was
// published before it subscribed, or while it lacked the permission.
func TestASubscriberMissesNothingOrIsTold(t *testing.T) {
	tier.Integration(t)
	for seed := range tier.EachSeed(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newAudience(t, seed)
				for range 8 {
					a.step()
				}
			})
		})
	}
}

func newAudience(t *testing.T, seed uint64) *audience {
	a := &audience{t: t, random: rand.New(rand.NewPCG(seed, 0))}
	a.config = server.Config{Listen: "127.0.0.1:8080", ConfigFile: filepath.Join(t.TempDir(), "node.yaml")}
	a.permit("news.#")
	a.node = bubble.Start(t, a.config)
	sendAll := map[string]any{"pattern": "#", "send": true, "createAddress": true}
	a.publisher = a.node.Connect(host.Options{TokenFunc: tokens("publisher", 48*time.Hour, sendAll)})
	a.tokenLife = []time.Duration{time.Hour, 2 * time.Minute}[seed%2]
	kinds := []host.ConsumeOptions{
		{}, {}, {Priority: 1}, {Concurrency: 3}, {Durable: "all"}, {Credit: 3}, {Selector: "third = 0"},
	}
	for _, options := range kinds {
		a.subscribe(options)
	}
	return a
}

func (a *audience) subscribe(options host.ConsumeOptions) {
	s := &subscriber{options: options, router: a.node.StartRouter(), first: a.next}
	s.got, s.failed, s.last = map[int]bool{}, map[int]bool{}, map[string]int{}
	o := host.Options{TokenFunc: tokens(fmt.Sprint("user", len(a.all)), a.tokenLife)}
	o.Key = testclient.Must(identity.New())
	if options.Priority > 0 {
		o.Policy = allowAll // so it takes no feed
	}
	setRoundTrip(s.router, time.Duration(a.random.IntN(60))*time.Millisecond)
	s.runtime = a.node.ConnectThrough(s.router, o)
	countEvents[host.Missed](a.t, s.runtime, &s.warnings)
	handle := func(m *host.Delivered) error { return s.handle(a, m) }
	_, err := s.runtime.Topic("news.#").Subscribe(a.t.Context(), handle, options)
	testbed.Check(a.t, err)
	a.all = append(a.all, s)
}

func tokens(user string, life time.Duration, rights ...any) func(context.Context) (string, error) {
	return func(context.Context) (string, error) {
		claims := jwt.MapClaims{"sub": user, "exp": time.Now().Add(life).Unix(), "rights": append([]any{}, rights...)}
		return jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(signingKey))
	}
}

// permit lets all users consume a pattern.
func (a *audience) permit(pattern string) {
	yaml := fmt.Sprintf(`{addressSettings: [{match: news.few, maxMessages: %d, whenFull: drop}],
  auth: {jwt: {secret: %q}, grants: [{rights: [{pattern: %q, consume: true, createAddress: true}]}]}}`,
		topicLimit, signingKey, pattern)
	testbed.Check(a.t, os.WriteFile(a.config.ConfigFile, []byte(yaml), 0o600))
	if a.node != nil {
		testbed.Check(a.t, a.node.Reload())
	}
}

func (a *audience) publish(topic string, count int, pause time.Duration) {
	for range count {
		text := strconv.Itoa(a.next)
		if a.random.IntN(30) == 0 {
			text += strings.Repeat(" ", a.random.IntN(150_000))
		}
		properties := host.Properties{Group: []string{"", "", "a", "b"}[a.random.IntN(4)]}
		properties.Headers = map[string]string{"third": strconv.Itoa(a.next % 3)}
		testbed.Check(a.t, a.publisher.Topic(topic).Publish(a.t.Context(), text, properties))
		a.next++
		time.Sleep(pause)
	}
}

// retain replaces the retained message.
func (a *audience) retain() {
	a.motto = fmt.Sprint("motto ", a.random.Int())
	properties := host.Properties{Retain: true, Headers: map[string]string{"third": "0"}}
	testbed.Check(a.t, a.publisher.Topic("news.motto").Publish(a.t.Context(), a.motto, properties))
}

// publishSecrets takes the permission away for the time of two messages.
func (a *audience) publishSecrets() {
	a.permit([]string{"news.few", "other"}[a.random.IntN(2)])
	a.secrets.Store(a.next, true)
	a.secrets.Store(a.next+1, true)
	a.publish("news.any", 2, time.Duration(a.random.IntN(2))*time.Second)
	a.permit("news.#")
}

// outage keeps a subscriber offline for so many tens of seconds. It begins while messages are under way.
func (a *audience) outage(s *subscriber, tens int, meanwhile ...func()) {
	a.publish("news.any", a.random.IntN(20), 5*time.Millisecond)
	s.router.PointAt(nowhere)
	if a.random.IntN(2) == 0 {
		s.router.Cut()
	} else {
		s.router.Forget()
	}
	a.publish("news.any", tens, 5*time.Second)
	for _, act := range meanwhile {
		act()
	}
	a.publish("news.any", tens, 5*time.Second)
	s.router.PointAt(a.node.URL())
}

// inject causes a fault, and returns the subscribers that it may cost messages.
func (a *audience) inject(fault string, victim *subscriber) (mayLose []*subscriber) {
	switch fault {
	case "burst":
		victim.slow.Store(a.random.IntN(2) == 0)
		a.publish("news.any", a.random.IntN(150), time.Duration(a.random.IntN(10))*time.Millisecond)
	case "tunnel":
		victim.slow.Store(a.random.IntN(4) == 0)
		a.outage(victim, a.random.IntN(13))
	case "cut":
		a.outage(victim, 0)
	case "policy":
		a.publish("news.any", 3, 0)
		testbed.Check(a.t, victim.runtime.SetPolicy(a.t.Context(), []string{"", allowAll}[a.random.IntN(2)]))
	case "absence":
		a.outage(victim, 13+a.random.IntN(10))
		if victim.options.Durable == "" {
			return []*subscriber{victim}
		}
	case "overflow":
		victim.slow.Store(true)
		a.publish("news.few", a.random.IntN(2*topicLimit), 100*time.Millisecond)
		return []*subscriber{victim}
	case "permission":
		a.publishSecrets()
		return a.all
	case "permission-offline":
		a.outage(victim, a.random.IntN(8), a.publishSecrets)
		return a.all
	case "reload-offline":
		a.outage(victim, a.random.IntN(8), func() { a.permit("news.#") })
	case "retained-offline":
		a.outage(victim, a.random.IntN(8), a.retain)
	case "newcomer": // while the history has messages for the victim
		a.retain()
		a.outage(victim, a.random.IntN(8), func() { a.subscribe(host.ConsumeOptions{}) })
	case "restart":
		a.motto = ""
		a.node.Close()
		a.node = bubble.StartOn(a.t, a.node.Network, a.config)
		return a.all
	}
	return nil
}

func (a *audience) step() {
	first := a.next
	victim := a.all[a.random.IntN(len(a.all))]
	faults := strings.Fields(`none burst tunnel tunnel tunnel cut policy absence overflow permission restart
		permission-offline reload-offline retained-offline newcomer`)
	fault := faults[a.random.IntN(len(faults))]
	a.t.Logf("%s for %+v, from message %d", fault, victim.options, first)
	mayLose := a.inject(fault, victim)
	victim.slow.Store(false)
	a.publish("news.any", a.random.IntN(5), 100*time.Millisecond)
	time.Sleep(40 * time.Second)
	a.publish("news.any", 3, time.Second)
	for _, s := range a.all {
		told := s.warnings.Swap(0) > 0
		if told && !slices.Contains(mayLose, s) {
			a.t.Fatalf("%+v got a needless warning", s.options)
		}
		var lacks []int
		for n := first; n < a.next; n++ {
			if s.wants(n) && !s.has(n) && (!told || n >= a.next-3) {
				lacks = append(lacks, n)
			}
		}
		if lacks != nil {
			a.t.Fatalf("%+v lacks the messages %v of %d; told: %v", s.options, lacks, a.next, told)
		}
		if got := s.latestMotto(); a.motto != "" && got != a.motto {
			a.t.Fatalf("%+v has the retained message %q instead of %q", s.options, got, a.motto)
		}
	}
}
