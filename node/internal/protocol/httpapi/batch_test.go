package httpapi_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

type batchResults struct{ Results []struct{ Status int } }

func batchOf(messages ...string) string {
	return `{"messages": [` + strings.Join(messages, ", ") + `]}`
}

func TestEachMessageOfABatchHasItsResultAndArrivesInOrder(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{DataDir: t.TempDir(), Settings: withLogins()})
	var mu sync.Mutex
	var arrivals sync.WaitGroup
	got, want := map[string][]string{}, map[string][]string{}
	arrive := func(where, text string) {
		mu.Lock()
		defer mu.Unlock()
		got[where] = append(got[where], text)
		arrivals.Done()
	}
	alice := s.connect(host.Options{Name: "alice", Listener: func(m *host.Message) { arrive("address", m.Text()) }})
	must(alice.Topic("alice").Subscribe(s.context(), func(m *host.Delivered) error {
		arrive("topic", m.Text())
		return nil
	}))
	events := must(alice.Join(s.context(), "alice", host.JoinOptions{})).Events(s.context())
	go func() {
		for e := range events {
			if m, ok := e.(*host.RoomMessage); ok {
				arrive("room", m.Text())
			}
		}
	}()

	random := rand.New(rand.NewPCG(1, 0))
	var messages []string
	var expected batchResults
	for i := range 150 {
		kind, name, status := []string{"topic", "queue", "address", "room", "log"}[random.IntN(5)], "alice", 200
		if random.IntN(5) == 0 {
			name, status = "", 400
		} else if kind != "address" && random.IntN(5) == 0 {
			name, status = "closed", 403
		} else if want[kind] = append(want[kind], fmt.Sprint(i)); kind != "queue" && kind != "log" {
			arrivals.Add(1)
		}
		messages = append(messages, fmt.Sprintf(`{"text": "%d", %q: %q}`, i, kind, name))
		expected.Results = append(expected.Results, struct{ Status int }{status})
	}
	caller := s.with(token("u", destinations.Right{Pattern: "#.alice", Send: true, Consume: true, CreateAddress: true}))
	for _, replayed := range []bool{false, true} {
		r := caller.call("POST batch"+patient, batchOf(messages...), key, "k")
		equal(t, fmt.Sprint(decode[batchResults](r)), fmt.Sprint(expected))
		equal(t, r.replayed(), replayed)
	}
	arrivals.Wait()
	got["queue"] = s.waiting("alice")
	items, _ := s.readLog("alice", "", 1000)
	for _, item := range items {
		got["log"] = append(got["log"], item.Text)
	}
	equal(t, fmt.Sprint(got), fmt.Sprint(want))
}

func TestAMixedBatchKeepsTheOrderOfAllTopicsAndOfEachUser(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{DataDir: t.TempDir(), Settings: withLogins()})
	const count = 60
	published, sent := make(chan string, count), make(chan string, count)
	must(s.device(host.Options{Name: "ann"}, sent).Topic("news.*").Subscribe(s.context(), func(m *host.Delivered) error {
		published <- m.Text()
		return nil
	}))
	var messages []string
	for i := range count {
		for _, to := range []string{fmt.Sprintf(`"topic": "news.%d"`, i%7), `"room": "a"`, `"user": "ann"`, `"log": "a"`} {
			messages = append(messages, fmt.Sprintf(`{%s, "text": "%d"}`, to, i))
		}
	}
	equal(t, strings.Count(s.admin().call("POST batch"+patient, batchOf(messages...)).body, `"status":200`), 4*count)
	for i := range count {
		equal(t, <-published, fmt.Sprint(i))
		equal(t, <-sent, fmt.Sprint("admin: ", i))
	}
}

func TestABatchWaitsForTheDiskOnlyOnceAllItsMessagesHaveBegun(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{DataDir: t.TempDir()})
	s.call("POST queues/a", "").is(200)
	j := s.Services().Broker.Local().Journal()
	before := j.Stats().Records
	var messages []string
	for range 500 {
		messages = append(messages, `{"queue": "a", "value": 1}`, `{"log": "a", "value": 1}`)
	}
	equal(t, strings.Count(s.call("POST batch", batchOf(messages...)).body, `"status":200`), 1000)
	if records := j.Stats().Records - before; records >= 500 { // waiting for each of either kind would take so many
		t.Errorf("1000 messages took %d records", records)
	}
}

func TestAMessageOfABatchIsThatOfASingleCall(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	deliveries := make(chan *host.Delivered, 2)
	must(s.connect(host.Options{}).Queue("a").Consume(s.context(), func(m *host.Delivered) error {
		deliveries <- m
		return nil
	}))
	describe := func(m *host.Delivered) string { return string(must(json.Marshal(m))) }
	for members, single := range map[string][3]string{
		`"value": {"a": [1]}`: {"", "application/json", `{"a": [1]}`},
		`"text": "\u00e4\n"`:  {"", "text/plain; charset=utf-8", "ä\n"},
		`"text": ""`:          {"", "text/plain; charset=utf-8", ""},
		`"cbor": "Qf8="`:      {"", "application/cbor", "\x41\xff"},
		`"bytes": "/w==", "contentType": "image/png"`: {"", "image/png", "\xff"},
		`"value": null, "priority": 7.0, "group": "g", "replyTo": "r", "correlationId": "c", "headers": {"a": "b:c"}`: {
			"?priority=7&group=g&replyTo=r&correlationId=c&header=a:b:c", "application/json", "null",
		},
	} {
		s.call("POST queues/a"+single[0], single[2], "Content-Type", single[1]).is(200)
		s.call("POST batch", batchOf(`{"queue": "a", `+members+`}`)).is(200, `{"status":200,"at":"queue:///a"}`)
		equal(t, describe(<-deliveries), describe(<-deliveries))
	}
}

func TestNullMembersOfABatchCountAsAbsent(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	const unused = `"topic": null, "address": null, "user": null, "room": null, "bytes": null, "cbor": null, ` +
		`"ttl": null, "delay": null, "priority": null, "group": null, "lastValue": null, "retain": null, "replyTo": null, ` +
		`"correlationId": null, "messageId": null, "type": null, "headers": null, "contentType": null`
	r := s.call("POST batch", batchOf(
		`{`+unused+`, "log": null, "queue": "a", "value": null, "text": "first"}`,
		`{"queue": "a", "text": "second", "value": null, "log": null, `+unused+`}`,
		`{"queue": "a", "text": null, "value": null}`,
		`{"queue": null, "log": "a", "value": 1, `+unused+`}`))
	equal(t, fmt.Sprint(decode[batchResults](r)), "{[{200} {200} {200} {200}]}")
	equal(t, fmt.Sprint(s.waiting("a")), "[first second null]")
}

func TestAMalformedBatchSendsNothing(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: &destinations.Config{Limits: destinations.Limits{MessageSize: 1024}}})
	const good = `{"queue": "a", "text": "good"}`
	for message, cause := range map[string]string{
		`1`:              "messages[1]: expected an object",
		`{"queue": "a"}`: "needs one of value",
		`{"value": 1}`:   "needs one of topic",
		`{"queue": "a", "topic": "a", "value": 1}`:            "more than one destination",
		`{"queue": "a", "text": "", "value": 1}`:              "more than one value",
		`{"queue": null, "value": 1}`:                         "that is not null",
		`{"queue": "a", "text": null}`:                        "needs one of value",
		`{"queue": "a", "value": 1, "tll": null}`:             "tll",
		`{"queue": "a", "value": 1, "ttl": nil}`:              "messages[1]",
		`{"queue": 1, "value": 1}`:                            "expected a string",
		`{"queue": "a", "value": 1, "tll": 1}`:                "tll",
		`{"queue": "a", "value": 1, "ttl": "1"}`:              "ttl must be an integer",
		`{"queue": "a", "value": 1, "ttl": 1, "ttl": 1}`:      "more than once",
		`{"queue": "a", "value": 1, "retain": 1}`:             "true or false",
		`{"room": "a", "value": 1, "ttl": 1}`:                 "only for a topic or queue",
		`{"queue": "a", "value": "` + "\xff" + `"}`:           "UTF-8",
		`{"queue": "a", "value": ` + strings.Repeat("[", 200): "deeper than 128",
		strings.Repeat(good+",", 999) + good:                  "at most 1000",
	} {
		s.call("POST batch", batchOf(good, message)).is(400, "no message was sent", cause)
	}
	for _, body := range []string{"", "{}", "[]", `{"messages": null}`, `{"messages": []} 1`, `{"messages": [], "a": 1}`} {
		s.call("POST batch", body).is(400)
	}
	s.call("POST batch", batchOf()).is(200, `{"results":[]}`)
	r := s.call("POST batch", batchOf(`{"queue": "a", "bytes": "!"}`, `{"queue": "a", "cbor": ""}`,
		`{"queue": "a", "text": "", "ttl": 1, "delay": 1}`, `{"queue": "a", "text": "`+strings.Repeat("x", 1025)+`"}`,
		`{"queue": "a", "text": "Köln"}`), "Content-Type", "application/json; charset=latin1")
	equal(t, fmt.Sprint(decode[batchResults](r)), "{[{400} {400} {400} {413} {200}]}")
	equal(t, fmt.Sprint(s.waiting("a")), "[Köln]")
}

func TestEachMessageOfABatchCountsAgainstTheRate(t *testing.T) {
	t.Parallel()
	settings := withLogins()
	settings.Limits.PerUser.BytesPerSecond = 10
	large := `{"topic": "a", "text": "` + strings.Repeat("x", 10_000) + `"}`
	r := start(t, server.Config{Settings: settings}).call("POST batch", batchOf(large, large))
	equal(t, fmt.Sprint(decode[batchResults](r)), "{[{200} {429}]}")
}

func TestABatchWithoutEffectIsTriedAnew(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{DataDir: t.TempDir(), Settings: withLogins()})
	batch := batchOf(`{"queue": "a", "text": "x"}`, `{"queue": "", "text": "y"}`)
	s.with(token("backend")).call("POST batch", batch, key, "k").is(200, `"status":403`)
	for _, replayed := range []bool{false, true} {
		equal(t, s.call("POST batch", batch, key, "k").is(200, `"status":200`).replayed(), replayed)
	}
	equal(t, fmt.Sprint(s.waiting("a")), "[x]")
}

func TestTheOptionsOfABatchAreBounded(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	with := func(options string) string { return `{"queue": "a", "text": "", ` + options + `}` }
	long := `"` + strings.Repeat("x", 64<<10) + `"`
	r := s.call("POST batch", batchOf(with(`"group": `+long), with(`"headers": {"a": `+long+`}`), with(`"group": "g"`)))
	equal(t, fmt.Sprint(decode[batchResults](r)), "{[{413} {413} {200}]}")
	many := with(`"headers": {` + strings.Repeat(`"a":"",`, 1000) + `"b":""}`)
	s.call("POST batch", batchOf(strings.Repeat(many+",", 64)+many)).is(400, "no message was sent", "64000 headers")
}
