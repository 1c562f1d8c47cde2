package server

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// An eventSubscriber has the events that one client has received, each as its type and room.
type eventSubscriber chan string

func (s eventSubscriber) receive(d *testclient.Delivery) {
	var e struct {
		Type string
		Data struct{ Room string }
	}
	if err := json.Unmarshal([]byte(d.Body), &e); err != nil || d.Headers["room"] != e.Data.Room {
		s <- "malformed: " + d.Body
	}
	s <- e.Type + " " + e.Data.Room
}

func (s eventSubscriber) expect(t *testing.T, who string, events ...string) {
	t.Helper()
	for _, want := range events {
		select {
		case got := <-s:
			if got != want {
				t.Fatalf("%s got %q, want %q", who, got, want)
			}
		case <-time.After(timeouts.Long):
			t.Fatalf("%s did not get %q", who, want)
		}
	}
}

func topicIn(protocol, name string) string {
	if protocol == testclient.MQTT {
		return strings.NewReplacer(".", "/", "*", "+").Replace(name)
	}
	return "topic:///" + strings.ReplaceAll(name, "#", "%23")
}

func TestEveryProtocolGetsEventsDurably(t *testing.T) {
	const yaml = "events: {publish: [logs], logInterval: 1ms}"
	data := withData(t.TempDir())
	n, key := start(t, yaml, data), must(identity.New())
	subscribe := func(protocol, id, pattern string) (testclient.Client, eventSubscriber) {
		s := make(eventSubscriber, 16)
		login := testclient.Login{Node: n, ID: id, Durable: true, Receive: s.receive}
		if id == "backend" {
			login.Key = key
		}
		c := testclient.Connect(protocol, login)
		check(t, c.Subscribe(testclient.Source{From: topicIn(protocol, pattern)}))
		return c, s
	}
	for _, protocol := range testclient.Protocols {
		c, _ := subscribe(protocol, "backend", "$SYS.events.log.*")
		c.Close()
	}
	_, live := subscribe(testclient.STOMP, "live", "$SYS.events.#")
	monitors := map[testclient.Client]eventSubscriber{}
	for _, pattern := range []string{"#", "$SYS.#", "$SYS.*.log.changed"} {
		c, s := subscribe(testclient.MQTT, pattern, pattern)
		monitors[c] = s
	}

	writer := must(host.Connect(t.Context(), n.URL(), host.Options{NoDirect: true}))
	log := must(must(writer.Join(t.Context(), "docs.a", host.JoinOptions{})).OpenLog(t.Context(), host.RoomLogOptions{}))
	check(t, log.Append(t.Context(), "text"))
	live.expect(t, "a live subscriber", "log.changed docs.a")
	check(t, log.Delete(t.Context()))
	live.expect(t, "a live subscriber", "log.deleted docs.a")
	for c, s := range monitors {
		if c.Flush(); len(s) > 0 {
			t.Errorf("a wildcard matched %q", <-s)
		}
		c.Close()
	}
	writer.Close()
	n.Close()

	n = start(t, yaml, data)
	for _, protocol := range testclient.Protocols {
		c, s := subscribe(protocol, "backend", "$SYS.events.log.*")
		s.expect(t, protocol, "log.changed docs.a", "log.deleted docs.a")
		c.Close()
	}
}

func TestAFullSubscriptionHoldsUpNobodyAndIsToldAfterARestart(t *testing.T) {
	var down atomic.Bool
	posts := make(eventSubscriber, 64)
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); down.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		} else {
			posts <- string(body)
		}
	}))
	defer endpoint.Close()
	down.Store(true)
	yaml := "events: {publish: [logs]}\n" +
		"addressSettings: [{match: '$SYS.events.#', maxMessages: 2, redeliveryDelay: 1ms}]\n" +
		"webhooks: [{name: a, from: 'topic:///$SYS.events.#', url: '" + endpoint.URL + "', secret: " +
		base64.StdEncoding.EncodeToString([]byte(secret)) + "}]"
	data := withData(t.TempDir())
	n, key := start(t, yaml, data), must(identity.New())
	subscribe := func(protocol string, login testclient.Login) (testclient.Client, eventSubscriber) {
		s := make(eventSubscriber, 16)
		login.Node, login.Receive = n, s.receive
		c := testclient.Connect(protocol, login)
		check(t, c.Subscribe(testclient.Source{From: topicIn(protocol, "$SYS.events.log.changed")}))
		return c, s
	}
	backend := testclient.Login{ID: "backend", Durable: true, Key: key}
	for _, protocol := range testclient.Protocols {
		c, _ := subscribe(protocol, backend)
		c.Close()
	}
	healthy, live := subscribe(testclient.STOMP, testclient.Login{ID: "live"})
	writer := must(host.Connect(t.Context(), n.URL(), host.Options{NoDirect: true}))
	for i, backlog := 0, 0; i < 5 || backlog >= i; i++ { // until the webhook's burst has ended
		room := fmt.Sprint("room", i)
		log := must(must(writer.Join(t.Context(), room, host.JoinOptions{})).OpenLog(t.Context(), host.RoomLogOptions{}))
		check(t, log.Append(t.Context(), "text"))
		live.expect(t, "a live subscriber", "log.changed "+room)
		healthy.Flush()
		backlog = n.owner.current.Load().webhooks.Stats()[0].Backlog
	}
	healthy.Close()
	writer.Close()
	n.Close()

	down.Store(false)
	n = start(t, yaml, data)
	for _, protocol := range testclient.Protocols {
		c, s := subscribe(protocol, backend)
		s.expect(t, protocol, "log.changed room0", "log.changed room1", "events.missed ")
		c.Close()
	}
	eventually(t, "the webhook is told", func() bool {
		return len(posts) > 0 && strings.Contains(<-posts, `"type":"events.missed"`)
	})
}

func TestChangingEventsNeedsARestart(t *testing.T) {
	n := start(t, "events: {publish: [logs, rooms]}")
	check(t, n.reload("events: {publish: [rooms, Logs], grace: 5s}"))
	for _, yaml := range []string{"{}", "events: {publish: [logs]}", "events: {publish: [logs, rooms], grace: 1s}"} {
		if err := n.reload(yaml); err == nil || !strings.Contains(err.Error(), "changing events needs a restart") {
			t.Errorf("%s: got %v", yaml, err)
		}
	}
}
