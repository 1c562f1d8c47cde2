package webhook

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
)

func TestEnvelope(t *testing.T) {
	const json, forged = "application/json", `1,"user":"root"`
	withFixture(t, oneHook, always(200), func(b *fixture) {
		for _, c := range []struct {
			m    broker.Message
			want string
		}{
			{broker.Message{ContentType: json, Body: []byte(`{ "n": 12345678901234567890 }`), User: "auth0|1"},
				`"user":"auth0|1","contentType":"application/json","value":{"n":12345678901234567890}`},
			{broker.Message{ContentType: "A/B+JSON; charset=utf-8", Body: []byte("null")},
				`"contentType":"A/B+JSON; charset=utf-8","value":null`},
			{broker.Message{ContentType: json, Body: []byte(forged)},
				`"contentType":"application/json","text":"1,\"user\":\"root\""`},
			{broker.Message{ContentType: json, Body: []byte("\"\xff\"")}, `"contentType":"application/json","bytes":"Iv8i"`},
			{broker.Message{ContentType: json}, `"contentType":"application/json","text":""`},
			{broker.Message{Text: true}, `"text":""`},
			{broker.Message{}, `"bytes":""`},
			{broker.Message{
				Headers: []broker.Header{{Key: "k", Value: "1"}, {Key: "k", Value: "2"}, {Key: "Hyroute-User", Value: "root"}},
				ReplyTo: "r", CorrelationID: "c", Group: "g", LastValue: "l", ID: "evt_1", Type: "user.online",
				Body: []byte{1},
			}, `"headers":{"k":"1"},"replyTo":"r","correlationId":"c","group":"g","lastValue":"l","messageId":"evt_1",` +
				`"messageType":"user.online","bytes":"AQ=="`},
		} {
			b.post(jobs, c.m)
			all := b.after(0)
			r := all[len(all)-1]
			b.expect("body", string(r.body),
				`{"type":"message","timestamp":"`+r.Timestamp+`","data":{"destination":"queue:///jobs",`+c.want+"}}")
			b.expect("the ID is the node's", strings.HasPrefix(r.id, "msg_"), true)
		}
	})
}

func TestOnlyTheNodesEventsHaveNoEnvelope(t *testing.T) {
	const body = `{"type":"user.online"}`
	withFixture(t, "", always(200), func(b *fixture) {
		for name, bare := range map[string]bool{"$SYS.events.user.online": true, "$SYSxevents.user": false, "a": false} {
			m := &broker.Message{To: destinations.Topic(name), ID: "evt_1", Body: []byte(body)}
			id, got := payload(&broker.Delivery{Message: m}, b.resolver)
			b.expect(name+" keeps its ID", id == m.ID, bare)
			b.expect(name+" keeps its body", string(got) == body, bare)
		}
	})
}

func TestDeadLettersOfOnePublicationHaveTheirOwnIDs(t *testing.T) {
	yaml := "addressSettings: [{match: t, maxDeliveryAttempts: 1, deadLetter: 'queue:///failed'}]\nwebhooks:" +
		hookFor("a", "topic:///t") + hookFor("b", "topic:///t") + hookFor("failed", "queue:///failed")
	withFixture(t, yaml, always(500), func(b *fixture) {
		b.send("topic:///t", "x")
		ids := map[string]bool{}
		for _, r := range b.after(0) {
			ids[r.id] = true
		}
		b.expect("IDs of the publication and its dead letters", len(ids), 3)
	})
}

// The expected values are from the Python library standardwebhooks.
func TestSignature(t *testing.T) {
	other := base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", 24)))
	all, err := parseSecrets(testSecret + "\r\n" + other + "\n")
	if err != nil {
		t.Fatal(err)
	}
	const want = "v1,mWwch/+wghH5Qq7ZwiYsIEAuCzAxMRYAd/Dqcgm7Jlo= v1,bnAgCmlNplyru2z8C3amy5POBJAJEznN+PQNJwqBzq0="
	if got := all.sign("msg_1", "1700000000", []byte(`{"type":"é"}`)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAValidTraceContextBecomesHTTPHeaders(t *testing.T) {
	parent := "00-" + strings.Repeat("a", 32) + "-" + strings.Repeat("b", 16) + "-01"
	withFixture(t, oneHook, always(200), func(b *fixture) {
		for _, c := range []struct{ parent, state, want string }{
			{parent, "a=1", parent + " a=1"}, {parent, "a\n", parent + " "}, {parent + "\n", "a=1", " "},
		} {
			headers := []broker.Header{{Key: "traceparent", Value: c.parent}, {Key: "tracestate", Value: c.state}}
			b.post(jobs, broker.Message{Headers: headers})
			requests := b.after(time.Second)
			got := requests[len(requests)-1].Header
			b.expect("the context", got.Get("traceparent")+" "+got.Get("tracestate"), c.want)
		}
	})
}
