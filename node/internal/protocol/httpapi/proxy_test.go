package httpapi_test

import (
	"flag"
	"fmt"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/server"
)

var proxied = flag.Bool("proxied", false, "make all calls through a proxy that merges slashes")

var repeatedSlashes = regexp.MustCompile(`//+`)

// behindProxy returns the site as it is reached through a proxy that merges slashes.
func (s site) behindProxy() site {
	target := must(url.Parse(s.url()))
	s.proxy = "http://" + s.serve(&httputil.ReverseProxy{
		Transport: s.client().Transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Host, r.Out.URL.RawQuery = r.In.Host, r.In.URL.RawQuery
			r.Out.URL.RawPath = repeatedSlashes.ReplaceAllString(r.In.URL.EscapedPath(), "/")
			r.Out.URL.Path = must(url.PathUnescape(r.Out.URL.RawPath))
		},
	})
	return s
}

func TestEverythingThroughAProxyThatMergesSlashes(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	again := exec.CommandContext(t.Context(), os.Args[0], "-proxied")
	again.Env = append(os.Environ(), "TIER=unit")
	if output, err := again.CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, output)
	}
}

func TestFullNamesMeanTheSameWithMergedSlashes(t *testing.T) {
	t.Parallel()
	direct := start(t, server.Config{Settings: withLogins()})
	direct.connect(host.Options{Name: "alice", Listener: func(m *host.Message) { m.Reply(m.To) }})
	for i, s := range []site{direct, direct.behindProxy()} {
		for path, at := range map[string]string{
			"queues/queue:///orders":            "queue:///orders",
			"queues/QUEUE://orders":             "queue:///orders",
			"queues/queue%3A///orders":          "queue:///orders",
			"queues/queue%3A%2F%2F%2Fa%2F%2Fb":  "queue:///a//b",
			"queues/queue:///a/b":               "queue:///a/b",
			"queues/queue:///localhost":         "queue:///localhost",
			"queues/queue://localhost/a/b":      "queue:///a/b",
			"queues/queue:%2Forders":            "queue:///queue:/orders",
			"queues/c:/files":                   "queue:///c:/files",
			"topics/topic:///news.eu":           "topic:///news.eu",
			"request/hyperty://localhost/alice": "hyperty://localhost/alice",
		} {
			s.call("POST "+path, "x").is(200, at)
		}
		s.call("POST queues/topic:///a", "").is(400, "TYPE_CONFLICT")
		s.call("POST queues/temp-queue:///gone", "").is(404)
		equal(t, s.call("POST queues/queue:///once", "x", key, "k").is(200).replayed(), i > 0)
	}
	equal(t, fmt.Sprint(direct.waiting("once")), "[x]")
}
