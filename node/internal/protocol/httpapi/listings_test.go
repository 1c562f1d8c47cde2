package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/connections"
	"github.com/hyroute/hyroute/node/server"
)

type connectionPage struct {
	Connections []connections.Row
	Total       int
	Next        string
}

func (s site) connections(query string) (page connectionPage) {
	s.t.Helper()
	must(0, json.Unmarshal([]byte(s.call("GET connections"+query, "").is(200).body), &page))
	return page
}

func TestConnectionsOfAllProtocolsWithWhatWaitsForThem(t *testing.T) {
	t.Parallel()
	const loopback = "127.0.0.1:0"
	s := start(t, server.Config{Settings: withLogins(), STOMP: loopback, MQTT: loopback, AMQP: loopback})
	var want []string
	for _, protocol := range testclient.Protocols {
		login := testclient.Login{Node: s, ID: protocol, Token: token("slow-"+protocol, allRights), Manual: true, Credit: 1}
		login.Receive = func(*testclient.Delivery) {}
		c := testclient.Connect(protocol, login)
		defer c.Drop()
		must(0, c.Subscribe(testclient.Source{From: "topic:///news"}))
		want = append(want, fmt.Sprint("slow-", protocol, " ", protocol, " 3"))
		if protocol != testclient.Native {
			equal(t, s.admin().connections("?contains=SLOW-" + protocol).Connections[0].Client, protocol)
		}
	}
	s.connect(host.Options{Token: token("idle")})
	want = append(want, "idle "+testclient.Native+" 0")
	slices.Sort(want)
	for range 3 {
		s.call("POST topics/news", strings.Repeat("x", 10_000)).is(200)
	}
	eventually(t, fmt.Sprint(want), func() bool {
		var got []string
		for after := ""; len(got) == 0 || after != ""; {
			page := s.admin().connections("?limit=2&after=" + url.QueryEscape(after))
			equal(t, page.Total, len(want))
			for _, row := range page.Connections {
				got = append(got, fmt.Sprint(row.User, " ", row.Protocol, " ", row.WaitingBytes/10_000))
			}
			after = page.Next
		}
		return slices.Equal(got, want)
	})
	equal(t, s.admin().connections("?user=idle").Total, 1)
}

func TestAnonymousClientsNeedThePermissionForAllUsers(t *testing.T) {
	t.Parallel()
	settings := withLogins()
	settings.Auth.Anonymous = new(true)
	s := start(t, server.Config{Settings: settings})
	s.with("").connect(host.Options{})
	s.connect(host.Options{Token: token("ann")})
	equal(t, s.admin().connections("").Total, 2)
	equal(t, s.with(token("boss", destinations.Right{Pattern: "$users.ann", Manage: true})).connections("").Total, 1)
	s.with("").call("GET connections", "").is(401)
}

func TestAListingThatCanNeverBeFilledSaysSo(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins()})
	s.call("GET users", "").is(200, `"warning"`, "$users.*")
	s.call("GET connections", "").is(403, "$users.*")
	tenant := s.with(token("ann", destinations.Right{Pattern: "rooms.a.#", Observe: true},
		destinations.Right{Pattern: "a.#", Consume: true}))
	for _, route := range []string{"GET rooms", "GET logs", "GET queues"} {
		s.with(token("nobody")).call(route, "").is(200, `"warning"`)
		for query, warns := range map[string]bool{"": false, "?match=a.x": false, "?match=*.x": false, "?match=b.*": true} {
			equal(t, strings.Contains(tenant.call(route+query, "").is(200).body, `"warning"`), warns)
		}
	}
}

func TestQueuesArePagedAndSummed(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	for _, name := range []string{"a", "b", "b"} {
		s.call("POST queues/"+name, "x").is(200)
	}
	var page struct{ Next string }
	first := s.call("GET queues?limit=1", "").is(200, `[{"at":"queue:///a","waiting":1,`, `"total":2,"waiting":3`)
	must(0, json.Unmarshal([]byte(first.body), &page))
	s.call("GET queues?after="+page.Next, "").is(200, `{"queues":[{"at":"queue:///b","waiting":2,`)
	s.call("GET queues?after=!", "").is(400)
}

func TestATraceContextBecomesHeadersOfAJob(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	parent := "00-" + strings.Repeat("a", 32) + "-" + strings.Repeat("b", 16) + "-01"
	s.call("POST queues/a", "x", "traceparent", parent, "tracestate", "k=v", "Idempotency-Key", "1").is(200)
	repeat := s.call("POST queues/a", "x", "traceparent", strings.ReplaceAll(parent, "b", "c"), "Idempotency-Key", "1")
	equal(t, repeat.is(200).replayed(), true)
	s.call("POST batch", `{"messages":[{"queue":"a","text":"x"}]}`, "traceparent", parent).is(200)
	s.call("POST queues/a?header=traceparent:own", "x", "traceparent", parent).is(200)
	s.call("POST queues/a", "x", "traceparent", "malformed").is(200)
	c := testclient.ConnectNative(testclient.Login{Node: s})
	defer c.Close()
	got := ""
	for _, m := range must(c.Ask(testclient.Fields{"do": "peek", "at": "queue:///a"}, "")).Messages {
		got += strings.ReplaceAll(fmt.Sprint(m.Headers), parent, "P")
	}
	equal(t, got, "[[traceparent P] [tracestate k=v]][[traceparent P]][[traceparent own]][]")
}

func TestATraceStateReachesAWebhookButNoSubscriberOrTemporaryQueue(t *testing.T) {
	t.Parallel()
	states := make(chan string, 1)
	backend := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		states <- r.Header.Get("tracestate")
	}))
	defer backend.Close()
	hook := destinations.Webhook{
		Name: "hook", From: "topic:///news", URL: backend.URL, Secret: "whsec_" + strings.Repeat("abcd", 8),
	}
	s := start(t, server.Config{Settings: &destinations.Config{Webhooks: []destinations.Webhook{hook}}})
	received := make(chan map[string]string, 1)
	login := testclient.Login{Node: s, Receive: func(d *testclient.Delivery) { received <- d.Headers }}
	page := testclient.ConnectNative(login)
	defer page.Close()
	answers := must(page.Ask(testclient.Fields{"do": "temporary", "at": "anycast"}, "")).At
	parent := "00-" + strings.Repeat("a", 32) + "-" + strings.Repeat("b", 16) + "-01"
	for route, from := range map[string]string{"topics/": "topic:///news", "queues/": answers} {
		must(0, page.Another(login).Subscribe(testclient.Source{From: from}))
		s.call("POST "+route+url.PathEscape(from), "x", "traceparent", parent, "tracestate", "k=v").is(200)
		equal(t, fmt.Sprint(<-received), "map[traceparent:"+parent+"]")
	}
	equal(t, <-states, "k=v")
}
