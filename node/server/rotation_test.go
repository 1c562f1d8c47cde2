package server

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

const newSecret = "another-secret-of-thirty-two-bytes-or-more"

func signedWith(secret, user string) string {
	return must(jwt.NewWithClaims(jwt.SigningMethodHS256, claimsOf(user, nil)).SignedString([]byte(secret)))
}

func withSecrets(list ...string) string {
	return `auth: {jwt: {secret: ["` + strings.Join(list, `", "`) + `"]}}` + "\n"
}

// A load sends numbered messages, one at a time, to another client and through a queue.
type load struct {
	t         *testing.T
	sender    *host.Runtime
	confirmed atomic.Int64 // the last number that both have confirmed
	stopping  atomic.Bool
	running   sync.WaitGroup

	mu             sync.Mutex
	direct, queued []int // the numbers that have arrived
}

// startLoad logs two clients in with tokens of a secret. They have no way to get other tokens.
func startLoad(t *testing.T, urls, secret, name string) *load {
	l := &load{t: t}
	connect := func(name string, listener host.Listener) *host.Runtime {
		o := host.Options{Name: name, Token: signedWith(secret, name), NoDirect: true, Listener: listener}
		r := must(host.Connect(t.Context(), urls, o))
		t.Cleanup(func() { r.Close() })
		check(t, r.Ready(t.Context()))
		return r
	}
	receiver := connect(name, func(m *host.Message) { l.record(&l.direct, m.Text()) })
	l.sender = connect(name+"-sender", nil)
	queue := "jobs." + name
	must(receiver.Queue(queue).Consume(t.Context(), func(d *host.Delivered) error {
		l.record(&l.queued, d.Text())
		return nil
	}))
	l.running.Go(func() { l.run(receiver.Address(), l.sender.Queue(queue)) })
	t.Cleanup(l.stop)
	l.awaitProgress()
	return l
}

func (l *load) record(numbers *[]int, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	*numbers = append(*numbers, must(strconv.Atoi(text)))
}

func (l *load) run(to string, queue host.Queue) {
	pace := time.NewTicker(10 * time.Millisecond)
	defer pace.Stop()
	ctx := l.t.Context()
	for n := 1; !l.stopping.Load(); n++ {
		<-pace.C
		text := strconv.Itoa(n)
		if _, err := l.sender.Post(host.Draft{To: to, Value: text, Deadline: timeouts.Long}).Wait(ctx); err != nil {
			l.t.Errorf("message %d: %v", n, err)
			return
		}
		for ctx.Err() == nil && !sends(ctx, queue, text) { // a send may time out while the queue owner changes
			<-pace.C
		}
		l.confirmed.Store(int64(n))
	}
}

func sends(ctx context.Context, queue host.Queue, text string) bool {
	return queue.Send(ctx, text) == nil
}

func (l *load) stop() {
	l.stopping.Store(true)
	l.running.Wait()
}

func (l *load) awaitProgress() {
	l.t.Helper()
	target := l.confirmed.Load() + 10
	eventually(l.t, "more messages are confirmed", func() bool { return l.confirmed.Load() >= target })
}

// finish checks that the client got each message once and in order, and that the queue lost none.
func (l *load) finish() {
	l.t.Helper()
	l.awaitProgress()
	l.stop()
	var want []int
	for n := range int(l.confirmed.Load()) {
		want = append(want, n+1)
	}
	eventually(l.t, "each message has arrived", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return slices.Equal(l.direct, want) && slices.Equal(slices.Compact(slices.Sorted(slices.Values(l.queued))), want)
	})
}

func TestTokenSecretChangesUnderLoad(t *testing.T) {
	n := start(t, withTokens)
	before := n.loginEverywhere(signedWith(secret, "alice"))
	oldLoad := startLoad(t, n.URL(), secret, "old")

	check(t, n.reload(withSecrets(newSecret, secret)))
	newLoad := startLoad(t, n.URL(), newSecret, "new")
	after := n.loginEverywhere(signedWith(newSecret, "bob"))
	refreshed := n.open(signedWith(secret, "carol"))
	contains(t, refreshed.ask("update", "mn:/session", fields{"token": signedWith(newSecret, "carol")}), ok)
	oldLoad.finish()

	check(t, n.reload(withSecrets(newSecret)))
	expectEnd(t, before, "revoked", "4003", "87")
	contains(t, n.open(signedWith(secret, "alice")).opened, `"code":401`)
	contains(t, refreshed.register("carol"), ok)
	fmt.Fprint(after["stomp"].conn, "DISCONNECT\nreceipt:1\n\n\x00")
	contains(t, after["stomp"].next(), "RECEIPT")
	newLoad.finish()
	for _, c := range after {
		if c.conn != nil {
			c.conn.Close()
		}
	}
}

func TestRefreshAtAHangingIssuerDoesNotStopTheSocket(t *testing.T) {
	var hanging atomic.Bool
	answer := make(chan struct{})
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if hanging.Load() {
			<-answer
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer issuer.Close()
	n := start(t, "auth: {jwt: {secret: "+secret+", jwks: '"+issuer.URL+"'}}")
	s := n.open(token("alice", nil))
	hanging.Store(true)
	unknownKey := ed25519.NewKeyFromSeed([]byte(newSecret[:ed25519.SeedSize]))
	next := must(jwt.NewWithClaims(jwt.SigningMethodEdDSA, claimsOf("alice", nil)).SignedString(unknownKey))
	s.send(fields{"type": "update", "from": s.url, "to": "mn:/session", "body": fields{"token": next}})
	contains(t, s.register("alice"), ok)
	close(answer)
	contains(t, s.next(), `"code":503`)
}

func TestBadListOfSecretsIsRefusedByPlace(t *testing.T) {
	n := start(t, withTokens)
	for yaml, want := range map[string]string{
		withSecrets(secret, "short"):          "line 1: auth.jwt.secret[1]: the secret has 5 bytes",
		withSecrets(secret, ""):               "auth.jwt.secret[1]: the value is empty",
		"auth: {jwt: {secret: []}}":           "set secret, publicKey or jwks",
		"auth: {jwt: {secret: [{name: a}]}}":  "auth.jwt.secret[0]: expected",
		"auth: {jwt: {secret: {name: a}}}":    "auth.jwt.secret: expected",
		"auth: {jwt: {moreSecrets: [other]}}": "unknown key",
	} {
		contains(t, fmt.Sprint(n.reload(yaml)), want)
	}
}

// A rollingCluster is three members that keep their addresses and folders across restarts.
type rollingCluster struct {
	t                  *testing.T
	members, listeners []string
	folders            []string
	nodes              [3]*testNode
}

// A generation is what the members start with.
type generation struct{ yaml, secret, oldSecret string }

func startRollingCluster(t *testing.T, g generation) *rollingCluster {
	addresses := ports.Reserve(t, 6)
	c := &rollingCluster{t: t, members: addresses[:3], listeners: addresses[3:]}
	c.folders = []string{t.TempDir(), t.TempDir(), t.TempDir()}
	t.Cleanup(func() { c.onAll(c.stop) })
	c.onAll(func(i int) { c.start(i, g) })
	c.awaitReady()
	return c
}

func (c *rollingCluster) onAll(do func(i int)) {
	var group sync.WaitGroup
	for i := range c.nodes {
		group.Go(func() { do(i) })
	}
	group.Wait()
}

func (c *rollingCluster) start(i int, g generation) {
	c.nodes[i] = start(c.t, g.yaml, func(config *Config) {
		config.Listen = c.listeners[i]
		config.DataDir = c.folders[i]
		config.ClusterTimeout = briefClusterTimeout
		config.Cluster = &Cluster{Members: c.members, Listen: c.members[i], Secret: g.secret, OldSecret: g.oldSecret}
	})
}

func (c *rollingCluster) stop(i int) {
	if c.nodes[i] != nil {
		c.nodes[i].Close()
	}
}

func (c *rollingCluster) awaitReady() {
	c.t.Helper()
	if c.t.Failed() {
		c.t.FailNow()
	}
	for _, n := range c.nodes {
		eventually(c.t, "/readyz succeeds", func() bool { return strings.HasPrefix(n.get(HTTP, "/readyz"), "200") })
	}
}

func (c *rollingCluster) urls() string {
	return "ws://" + strings.Join(c.listeners, "/ws,ws://") + "/ws"
}

// roll restarts one member at a time, each once all are ready and the load has made progress.
func (c *rollingCluster) roll(g generation, l *load) {
	for i := range c.nodes {
		c.stop(i)
		c.start(i, g)
		c.awaitReady()
		l.awaitProgress()
	}
}

func TestClusterSecretChangesOneMemberAtATimeUnderLoad(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startRollingCluster(t, generation{withTokens, secret, ""})
	l := startLoad(t, c.urls(), secret, "alice")
	c.roll(generation{withTokens, newSecret, secret}, l)
	c.roll(generation{withTokens, newSecret, ""}, l)
	l.finish()
}

func withNewKey(t *testing.T) (yaml, id string) {
	file := filepath.Join(t.TempDir(), "node.key")
	return withTokens + "node: {key: '" + file + "'}\n", must(identity.LoadOrNew(file)).ID()
}

func TestClusterKeyChangesOneMemberAtATimeUnderLoad(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startRollingCluster(t, generation{withTokens, secret, ""})
	l := startLoad(t, c.urls(), secret, "alice")
	yaml, id := withNewKey(t)
	c.roll(generation{yaml, secret, ""}, l)
	l.finish()
	for _, n := range c.nodes {
		contains(t, n.PeerID(), id)
	}
}

func TestSingleNodeKeyChangesUnderLoad(t *testing.T) {
	t.Parallel()
	listen, folder := ports.Reserve(t, 1)[0], t.TempDir()
	place := func(c *Config) { c.Listen, c.DataDir = listen, folder }
	n := start(t, withTokens, place)
	l := startLoad(t, n.URL(), secret, "alice")
	yaml, id := withNewKey(t)
	n.Close()
	n = start(t, yaml, place)
	l.finish()
	contains(t, n.PeerID(), id)
}
