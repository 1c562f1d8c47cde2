package conservationtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

const (
	stuckGroup = "stuck"
	retryPause = 200 * time.Millisecond // between two failures of the stuck group
)

// A tenantMessage is noted before its send, as it may arrive before that is confirmed.
type tenantMessage struct {
	id, group        string
	refused, handled bool
}

// tenants are the message groups of one queue or subscription. One group gets stuck at times, also across restarts.
// The rule is that the others' messages are delivered meanwhile, and that each group is handled in order.
type tenants struct {
	name    string // of the queue or topic
	kind    string // queue or topic
	webhook bool   // otherwise a Go consumer handles the messages
	hangs   bool   // the stuck group's handler does not return; otherwise it fails
	options host.ConsumeOptions
	key     *identity.Key
	runtime *host.Runtime // of the consumer, in this life of the node

	mu       sync.Mutex
	changed  *sync.Cond
	sent     []*tenantMessage
	byID     map[string]*tenantMessage
	stuck    bool
	restarts int
	problem  string
}

// addTenants gives tenants to the seeds that have no other webhook. It returns their addressSettings and webhooks.
func addTenants(runs []*run, routes *http.ServeMux, url string) (settings, webhooks string) {
	for _, r := range runs {
		if r.seed%2 == 1 {
			continue
		}
		g := &tenants{
			name: r.prefix + "-tenants", kind: pick(r, "queue", "queue", "topic"), webhook: r.chance(40),
			options: host.ConsumeOptions{Credit: pick(r, 2, 3, 8, 0), Concurrency: pick(r, 1, 2, 2, 8, 100)},
			byID:    map[string]*tenantMessage{}, key: must(identity.New()),
		}
		g.hangs = r.chance(50) && g.options.Concurrency > 1 // a single handler that hangs can do nothing else
		g.changed = sync.NewCond(&g.mu)
		r.tenants = g
		settings += fmt.Sprintf("  - {match: %s, maxDeliveryAttempts: -1, redeliveryDelay: 5ms}\n", g.name)
		if g.webhook {
			routes.Handle("POST /"+g.name, g)
			webhooks += fmt.Sprintf("  - {name: %s, from: '%s', url: '%s/%[1]s', secret: '%[4]s', concurrency: %d, "+
				"timeout: 5m}\n", g.name, g.address(), url, webhookSecret, g.options.Concurrency)
		}
	}
	return settings, webhooks
}

func (g *tenants) address() string { return g.kind + ":///" + g.name }

func (g *tenants) update(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
	g.changed.Broadcast()
}

func (g *tenants) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p, ok := readHookRequest(r); ok && g.handle(p.Data.Text+string(p.Data.Bytes)) != nil {
		w.WriteHeader(http.StatusInternalServerError)
	}
}

// handle is the webhook's endpoint and the consumer's handler.
func (g *tenants) handle(body string) error {
	id, _, _ := strings.Cut(body, " ")
	g.mu.Lock()
	defer g.mu.Unlock()
	m, life := g.byID[id], g.restarts
	first := g.firstOwed(func(other *tenantMessage) bool { return other.group == m.group })
	if m.group != "" && !m.handled && m != first {
		g.problem = fmt.Sprintf("%s of the group %q was handled out of order", id, m.group)
	}
	for m.group == stuckGroup && g.stuck && g.hangs && life == g.restarts {
		g.changed.Wait()
	}
	if m.group == stuckGroup && g.stuck {
		g.mu.Unlock()
		time.Sleep(retryPause)
		g.mu.Lock()
		return errors.New("the group is stuck")
	}
	m.handled = true
	return nil
}

// firstOwed returns the first matching message that is still to be handled, if any. mu is held.
func (g *tenants) firstOwed(match func(*tenantMessage) bool) *tenantMessage {
	for _, m := range g.sent {
		if !m.handled && !m.refused && match(m) {
			return m
		}
	}
	return nil
}

// startTenants attaches the consumer, after each start of the node.
func (r *run) startTenants() {
	g := r.tenants
	if g == nil || g.webhook {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), testclient.Timeout)
	defer cancel()
	g.runtime = must(host.Connect(ctx, r.node.URL(), host.Options{Domain: "localhost", NoDirect: true, Key: g.key}))
	handler := func(d *host.Delivered) error { return g.handle(d.Text()) }
	if options := g.options; g.kind == "topic" {
		options.Durable = g.name
		must(g.runtime.Topic(g.name).Subscribe(context.Background(), handler, options))
	} else {
		must(g.runtime.Queue(g.name).Consume(context.Background(), handler, options))
	}
}

// abandonTenants ends the handlers that hang, once the node has stopped.
func (r *run) abandonTenants() {
	g := r.tenants
	if g == nil {
		return
	}
	g.update(func() { g.restarts++ })
	if g.runtime != nil {
		_ = g.runtime.Close() // its last acknowledgements have nowhere to go
		g.runtime = nil
	}
}

// tenantsStep follows each other step. It has its own random numbers, so it does not change what those are.
func (r *run) tenantsStep(step int) {
	g := r.tenants
	if g == nil {
		return
	}
	r.Rand = rand.New(rand.NewPCG(uint64(r.seed), uint64(2000+step)))
	switch n := r.IntN(100); {
	case n < 10:
		r.growStuckGroup()
	case n < 30:
		for range pick(r, 1, 3, 8) {
			r.sendToTenant(pick(r, "", "a", "b", stuckGroup), pick(r, 10, 10, 2000))
		}
		r.awaitTenants()
	case n < 34:
		r.logf("the stuck group recovers")
		g.update(func() { g.stuck = false })
	}
}

// growStuckGroup sends more of one group than a consumer has credit or room for.
func (r *run) growStuckGroup() {
	g := r.tenants
	count, size := g.options.Credit+pick(r, 1, 10), pick(r, 10, 10, 2000)
	switch {
	case r.node.roomy && r.chance(50):
		count, size = 4, 600<<10
	case g.webhook && r.chance(3):
		count, size = 1100, 10
	case g.webhook || g.options.Credit == 0:
		count, size = 110, 10
	}
	r.logf("a group of %s gets stuck, and %d more messages of %d bytes (webhook %t, hangs %t, %+v)",
		g.address(), count, size, g.webhook, g.hangs, g.options)
	g.update(func() { g.stuck = true })
	for range count {
		r.sendToTenant(stuckGroup, size)
	}
}

func (r *run) sendToTenant(group string, size int) {
	g := r.tenants
	m := &tenantMessage{id: fmt.Sprint("t", len(g.sent)), group: group}
	g.update(func() {
		g.sent = append(g.sent, m)
		g.byID[m.id] = m
	})
	err := r.native.Send(testclient.Message{To: g.address(), Body: m.id + " " + strings.Repeat("x", size), Group: group})
	if !r.confirm(g.address(), false, err) {
		g.update(func() { m.refused = true })
	}
}

// awaitTenants checks the rule: all messages are handled, except those of the group while it is stuck.
func (r *run) awaitTenants() {
	g := r.tenants
	await(func() string {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.problem != "" {
			panic(g.problem)
		}
		if m := g.firstOwed(func(m *tenantMessage) bool { return m.group != stuckGroup || !g.stuck }); m != nil {
			return fmt.Sprintf("%s does not deliver %s of the group %q, which is LOST or blocked", g.name, m.id, m.group)
		}
		if g.firstOwed(func(*tenantMessage) bool { return true }) != nil {
			r.tally["passed a stuck group"]++
		}
		return ""
	})
}

func (r *run) finishTenants() {
	if g := r.tenants; g != nil {
		r.awaitTenants()
		r.logf("the stuck group recovers for good")
		g.update(func() { g.stuck = false })
		r.awaitTenants()
	}
}
