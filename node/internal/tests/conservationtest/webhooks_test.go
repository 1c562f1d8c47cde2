package conservationtest

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

const (
	webhookSecret = "whsec_YS1zZWNyZXQtdGhhdC1vbmx5LXRlc3RzLXVzZQ=="
	// hookAttempts leaves room for two failures, and for the attempt that each shutdown may use up.
	hookAttempts = 2 + lives
)

// A hookRequest is a request of a webhook.
type hookRequest struct {
	id, raw string
	Type    string
	Data    struct {
		Destination, User, Room, Text string
		Bytes                         []byte
	}
}

// readHookRequest reports false if the node died while it sent the request.
func readHookRequest(r *http.Request) (p hookRequest, ok bool) {
	body, err := io.ReadAll(r.Body)
	p.id, p.raw = r.Header.Get("webhook-id"), string(body)
	if err == nil && json.Unmarshal(body, &p) != nil {
		p.Type = "invalid"
	}
	return p, err == nil
}

// A hookMessage is a message for a webhook. It is noted before the send, as it may arrive before that is confirmed.
type hookMessage struct {
	*message
	to        string
	place     int
	failures  int // that the endpoint still answers with
	refused   bool
	webhookID string
	accepted  bool
	doomed    bool // it was to fail for good, so it may be a dead letter and lose its place
}

// A hook is a seed's webhook and its endpoint, which fails, stalls and checks each request.
type hook struct {
	name string // also the first word of its queue or topics, and of its dead-letter queue
	kind string // queue or topic
	user string

	mu      sync.Mutex
	sent    map[string]*hookMessage // by message ID
	ids     map[string]*hookMessage // by webhook-id
	latest  map[string]int          // by group and priority: the place of the last one that was accepted
	stalled chan struct{}           // holds back the answers until it is closed
	repeats int
	problem string
}

// addWebhooks gives every other seed a webhook. It returns further addressSettings, and the webhooks section.
func addWebhooks(t *testing.T, runs []*run, smallDisk bool) string {
	routes := http.NewServeMux()
	endpoint := httptest.NewServer(routes)
	t.Cleanup(func() {
		endpoint.CloseClientConnections()
		endpoint.Close()
	})
	var settings, section string
	if !smallDisk {
		settings, section = addTenants(runs, routes, endpoint.URL)
	}
	for _, r := range runs {
		if r.seed%2 == 0 {
			continue
		}
		h := &hook{
			name: r.prefix + "-hook", kind: pick(r, "queue", "topic"),
			sent: map[string]*hookMessage{}, ids: map[string]*hookMessage{}, latest: map[string]int{},
		}
		r.hook = h
		routes.Handle("POST /"+h.name, h)
		settings += fmt.Sprintf("  - {match: %s.in.#, maxDeliveryAttempts: %d, deadLetter: '%s', redeliveryDelay: 0s}\n",
			h.name, hookAttempts, h.dead())
		from := map[string]string{"queue": ".in.a", "topic": ".in.*"}[h.kind]
		section += fmt.Sprintf("  - {name: %s, from: '%s:///%[1]s%[3]s', url: '%s/%[1]s', secret: '%[5]s', "+
			"concurrency: %d, timeout: 5m}\n", h.name, h.kind, from, endpoint.URL, webhookSecret, pick(r, 1, 2, 16))
	}
	return settings + "webhooks:\n" + section
}

func (h *hook) dead() string { return "queue:///" + h.name + ".dead" }

func (h *hook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p, ok := readHookRequest(r)
	if !ok {
		return
	}
	status, stalled := h.receive(p)
	if stalled != nil {
		select {
		case <-stalled:
		case <-r.Context().Done():
		}
	}
	w.WriteHeader(status)
}

func (h *hook) receive(p hookRequest) (status int, stalled chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	body := p.Data.Text + string(p.Data.Bytes)
	id, _, _ := strings.Cut(body, " ")
	m := h.sent[id]
	if problem := h.fault(m, p, body); problem != "" {
		h.problem = fmt.Sprintf("the webhook posted %s %s", id, problem)
		return http.StatusOK, nil
	}
	if m.webhookID != "" {
		h.repeats++
	}
	m.webhookID, h.ids[p.id] = p.id, m
	if m.failures > 0 {
		m.failures--
		return http.StatusInternalServerError, h.stalled
	}
	if key := fmt.Sprint(m.group, m.priority); !m.accepted && m.group != "" && m.delay == 0 && !m.doomed {
		if m.place < h.latest[key] {
			h.problem = "the webhook delivered " + id + " after a later message of its group"
		}
		h.latest[key] = m.place
	}
	m.accepted = true
	return http.StatusOK, h.stalled
}

func (h *hook) fault(m *hookMessage, p hookRequest, body string) string {
	switch {
	case m == nil || body != m.body():
		return "with a body that was never sent"
	case p.Data.Destination != m.to || p.Data.User != h.user:
		return fmt.Sprintf("as sent to %s by %q", p.Data.Destination, p.Data.User)
	case time.Since(m.began) < m.delay-2*time.Millisecond:
		return "before its delay had passed"
	case p.id == "" || m.webhookID != "" && m.webhookID != p.id:
		return fmt.Sprintf("as %q, and earlier as %q", p.id, m.webhookID)
	case h.ids[p.id] != nil && h.ids[p.id] != m:
		return "with the ID of " + h.ids[p.id].id
	}
	return ""
}

func (h *hook) locked(do func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	do()
}

func (h *hook) resume() {
	if h.stalled != nil {
		close(h.stalled)
		h.stalled = nil
	}
}

// hookStep follows each other step. It has its own random numbers, so it does not change what those are.
func (r *run) hookStep(step int) {
	h := r.hook
	if h == nil {
		return
	}
	r.Rand = rand.New(rand.NewPCG(uint64(r.seed), uint64(1000+step)))
	switch n := r.IntN(100); {
	case n < 25:
		r.sendToHook()
	case n < 35:
		r.logf("the webhook's endpoint stalls")
		h.locked(func() {
			if h.stalled == nil {
				h.stalled = make(chan struct{})
			}
		})
	case n < 43:
		r.logf("the webhook's endpoint answers")
		h.locked(h.resume)
	}
}

func (r *run) sendToHook() {
	h, protocol := r.hook, pick(r, testclient.Protocols...)
	to := h.kind + ":///" + h.name + ".in.a"
	if h.kind == "topic" && r.chance(50) {
		to = h.kind + ":///" + h.name + ".in.b"
	}
	r.logf("%s sends to %s", protocol, to)
	c := r.connect(protocol, testclient.Login{})
	defer c.Close()
	for range pick(r, 1, 4, 10) {
		m := &hookMessage{message: r.newMessage(protocol), to: to, place: r.serial, failures: pick(r, 0, 0, 0, 1, 2)}
		if m.began, m.doomed = time.Now(), r.chance(10); m.doomed {
			m.failures = math.MaxInt
		}
		r.logf("  %s: priority %d, group %q, delay %v, ttl %v, %d failures",
			m.id, m.priority, m.group, m.delay, m.ttl, m.failures)
		h.locked(func() {
			if h.sent[m.id] = m; r.node.disk > 0 {
				h.user = r.prefix
			}
		})
		err := c.Send(testclient.Message{
			To: to, Body: m.body(), Priority: &m.priority, Group: m.group, Delay: m.delay, TTL: m.ttl,
		})
		if m.refused = !r.confirm(to, false, err); m.refused {
			return
		}
	}
}

// finishHook checks that each confirmed message was accepted or is a dead letter, and then requeues the dead letters.
func (r *run) finishHook() {
	h := r.hook
	if h == nil {
		return
	}
	r.logf("the webhook's endpoint answers for good")
	h.locked(h.resume)
	var letters map[string]bool
	await(func() string {
		letters = r.hookLetters()
		return r.hookRemainder(letters)
	})
	h.locked(func() {
		for _, m := range h.sent {
			m.failures = 0
		}
	})
	await(func() string {
		if len(r.hookLetters()) > 0 { // the memory budget may refuse some for now
			_, err := r.native.Ask(testclient.Fields{"do": "requeue", "at": h.dead()}, "")
			return fmt.Sprint("the webhook's dead letters cannot be requeued: ", err)
		}
		return r.hookRemainder(nil)
	})
	h.locked(func() {
		r.tally["webhook messages"] += len(h.ids)
		r.tally["webhook repeats"] += h.repeats
		r.tally["webhook dead letters"] += len(letters)
	})
}

func (r *run) hookLetters() map[string]bool {
	letters, request := map[string]bool{}, testclient.Fields{"do": "browse", "at": r.hook.dead()}
	if len(must(r.native.Ask(testclient.Fields{"do": "list", "at": r.hook.name + ".dead"}, "")).List) == 0 {
		return letters
	}
	for {
		page := must(r.native.Ask(request, ""))
		for _, m := range page.Messages {
			id, _, _ := strings.Cut(string(m.Body), " ")
			letters[id] = true
		}
		if request["position"] = page.Position; len(page.Messages) == 0 {
			return letters
		}
	}
}

func (r *run) hookRemainder(letters map[string]bool) string {
	h, left := r.hook, 0
	for _, state := range must(r.native.Ask(testclient.Fields{"do": "list", "at": h.name + ".in.#"}, "")).List {
		left += state.Waiting + state.Held
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.problem != "" {
		panic(h.problem)
	}
	for id, m := range h.sent {
		switch {
		case m.refused && m.webhookID != "":
			panic("the webhook posted " + id + ", which was refused")
		case letters[id] && !m.doomed:
			panic(id + " of the webhook is a dead letter, but has not failed for good")
		case m.refused:
		case m.delay == never:
			left--
		case !m.accepted && !letters[id] && (m.ttl == 0 || m.ttl == never):
			return "LOST: " + id + " neither reached the webhook's endpoint nor is a dead letter"
		}
	}
	if left != 0 {
		return fmt.Sprintf("the webhook has %d messages more than the delayed ones", left)
	}
	return ""
}
