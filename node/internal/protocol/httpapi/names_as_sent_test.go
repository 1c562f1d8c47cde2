package httpapi_test

import (
	"log/slog"
	"net/url"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/server"
)

func TestEscapedSyntaxIsPartOfAName(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	for path, at := range map[string]string{
		"topics/why%3F":          "topic:///why%3F",
		"topics/topic:///why%3f": "topic:///why%3F",
		"topics/topic:/why%3F":   "topic:///why%3F",
		"topics/fe80%3A%3A1":     "topic:///fe80%3A%3A1",
		"topics/news::audit":     "topic:///news::audit",
		"queues/a%3Fring-size=1": "queue:///a%3Fring-size=1",

		"topics/" + url.QueryEscape("topic:///news::audit"): "topic:///news::audit",
		"topics/" + url.PathEscape("topic:///why%3F"):       "topic:///why%3F",
	} {
		s.call("POST "+path, "").is(200, `"at":"`+at+`"`)
	}
	s.call("GET queues/a%3Fring-size=1", "").is(200, `"waiting":1`)
}

func TestAnUntypedBodyIsJSONOnlyAsAnObjectOrArray(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	types := make(chan string, 1)
	must(s.connect(host.Options{}).Queue("a").Consume(s.context(), func(d *host.Delivered) error {
		types <- d.ContentType
		return nil
	}))
	for _, text := range []string{"12e345", "123456", "true", "null", `"quoted"`} {
		s.call("POST queues/a", text).is(200)
		equal(t, <-types, "")
	}
	s.call("POST queues/a", ` ["a"]`).is(200)
	equal(t, <-types, "application/json")
}

func TestMQTTSpellingIsWarnedOf(t *testing.T) {
	t.Parallel()
	var log testbed.Buffer
	s := start(t, server.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	s.call("POST topics/devices/7/commands", "").is(200, `"warning"`, "write 'devices.7.commands'")
	equal(t, s.call("POST queues/a/b", "").body, `{"at":"queue:///a/b"}`+"\n")
	testbed.Eventually(t, "the node warns", func() bool { return strings.Contains(log.String(), "devices.7.commands") })

	me := s.connect(host.Options{})
	events := me.Events(s.context())
	me.Topic("topic:///meant/so")
	me.Topic("devices/+/state")
	for event := range events {
		if problem, ok := event.(host.Problem); ok {
			equal(t, strings.Contains(problem.Text, "write 'devices.*.state'"), true)
			return
		}
	}
	t.Error("the runtime did not warn")
}
