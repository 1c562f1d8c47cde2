package httpapi_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

func TestAskingAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{Settings: withLogins()}).with(token("worker", allRights))
		must(s.connect(host.Options{}).Queue("prices").Consume(t.Context(), func(m *host.Delivered) error {
			switch m.Text() {
			case "unknown":
				return host.Permanent(errors.New("no such fruit"))
			case "page":
				return m.Reply("<script>", host.Properties{ContentType: "text/html"})
			}
			return m.Reply([]string{m.User, m.Text(), m.Headers["region"], m.ContentType})
		}))
		caller := s.with(token("alice", allRights))
		r := caller.call("POST queue-requests/prices?header=region:eu", `{"fruit":1}`)
		equal(t, r.is(200).body, `["alice","{\"fruit\":1}","eu","application/json"]`)
		equal(t, r.header.Get("Content-Type"), "application/json")
		r = caller.call("POST queue-requests/prices", "page").is(200, "<script>")
		equal(t, r.header.Get("Content-Type"), "text/plain; charset=utf-8")

		caller.call("POST queue-requests/prices", "unknown").
			is(502, "listener-failed", "permanent-error", "no such fruit")
		caller.call("POST queue-requests/idle", "").is(504, "no-answer").after(30 * time.Second)
		caller.call("POST queue-requests/idle?timeout=1000", "").is(504).after(time.Second)
		caller.call("POST queue-requests/prices?replyTo=mine", "").is(400, "replyTo")
		reader := destinations.Right{Pattern: "#", Consume: true}
		s.with(token("bob", reader)).call("POST queue-requests/prices", "").is(403, "forbidden")
	})
}
