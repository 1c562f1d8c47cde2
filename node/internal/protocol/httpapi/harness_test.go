package httpapi_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/httpapi"
	"github.com/hyroute/hyroute/node/server"
)

const secret = "a-secret-that-only-these-tests-use"

// patient keeps a slow machine from failing a call that must succeed. The API allows at most five minutes.
var patient = fmt.Sprint("?timeout=", min(timeouts.Scale(40*time.Second), 5*time.Minute).Milliseconds())

var allRights = destinations.Right{
	Pattern: "#", Send: true, Consume: true, Browse: true, Manage: true, CreateAddress: true,
}

func must[T any](value T, err error) T { return testclient.Must(value, err) }

func token(user string, rights ...destinations.Right) string {
	return must(auth.Token{User: user, Expires: time.Now().Add(time.Hour), Rights: rights}.Sign([]byte(secret)))
}

func withLogins() *destinations.Config {
	return &destinations.Config{Auth: destinations.Auth{JWT: &destinations.JWT{Secret: secret}}}
}

// A site is a node, and the token with which calls to it are made.
type site struct {
	*server.Server
	t      *testing.T
	bubble *bubble.Node // nil if the node is on real sockets
	proxy  string       // its URL, if calls go through one
	token  string
}

func start(t *testing.T, c server.Config) site {
	c.Listen, c.API = "127.0.0.1:0", true
	c.InMemory = c.DataDir == "" && c.NATS == nil
	s := site{Server: must(server.Start(c)), t: t}.prepare(c)
	t.Cleanup(s.Close)
	return s
}

// prepare adds the proxy and the token, if the test needs them.
func (s site) prepare(c server.Config) site {
	if *proxied {
		s = s.behindProxy()
	}
	if c.Settings != nil && c.Settings.Auth.JWT != nil {
		s.token = token("backend", allRights)
	}
	return s
}

// startInBubble is start on an in-memory network, for tests inside synctest.Test.
func startInBubble(t *testing.T, c server.Config) site {
	c.API = true
	n := bubble.Start(t, c)
	return site{Server: n.Server, t: t, bubble: n}.prepare(c)
}

func (s site) client() *http.Client {
	if s.bubble != nil {
		return s.bubble.Client
	}
	return http.DefaultClient
}

// serve runs another HTTP server on the node's network until the test ends, and returns its address.
func (s site) serve(handler http.Handler) string {
	var l net.Listener
	if s.bubble != nil {
		l = must(s.bubble.Network.Listen("127.0.0.1:0"))
	} else {
		l = must(net.Listen("tcp", "127.0.0.1:0"))
	}
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler}}
	server.Start()
	s.t.Cleanup(server.Close)
	return l.Addr().String()
}

func (s site) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if s.bubble != nil {
		return s.bubble.Network.Dial(ctx, network, address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (s site) url() string { return cmp.Or(s.proxy, "http://"+s.Addr(server.HTTP).String()) }

func (s site) with(token string) site {
	s.token = token
	return s
}

func (s site) connect(o host.Options) *host.Runtime {
	if o.NoDirect = true; s.token != "" && o.Token == "" {
		o.Token = token(cmp.Or(o.Name, "reader"), allRights)
	}
	if s.bubble != nil {
		return s.bubble.Connect(o)
	}
	r := must(host.Connect(s.context(), s.URL(), o))
	s.t.Cleanup(func() { r.Close() })
	must(0, r.Ready(s.context()))
	return r
}

func (s site) context() context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), testclient.Timeout)
	s.t.Cleanup(cancel)
	return ctx
}

// waiting returns the bodies in a queue.
func (s site) waiting(queue string) (bodies []string) {
	c := testclient.ConnectNative(testclient.Login{Node: s, Token: s.token})
	defer c.Close()
	for _, m := range must(c.Ask(testclient.Fields{"do": "peek", "at": "queue:///" + queue}, "")).Messages {
		bodies = append(bodies, string(m.Body))
	}
	return bodies
}

type result struct {
	t      *testing.T
	status int
	header http.Header
	body   string
	took   time.Duration
	Maybe  bool
}

// request takes a line such as "POST queues/a", and headers as pairs of name and value.
func (s site) request(line string, body io.Reader, headers ...string) *http.Request {
	method, path, _ := strings.Cut(line, " ")
	r := must(http.NewRequestWithContext(s.context(), method, s.url()+httpapi.Prefix+path, body))
	if s.token != "" {
		r.Header.Set("Authorization", "Bearer "+s.token)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	return r
}

func (s site) call(line, body string, headers ...string) result {
	s.t.Helper()
	return s.do(s.request(line, strings.NewReader(body), headers...))
}

// callAbsent calls an address that is not registered, on a node with storage, which cannot run in a bubble. The call
// takes the whole timeout, in which a slow machine may not even get the registry's answer.
func (s site) callAbsent(line, body string, headers ...string) result {
	s.t.Helper()
	for timeout := 100; ; timeout *= 2 {
		if r := s.call(line+"?timeout="+strconv.Itoa(timeout), body, headers...); r.status != 504 || r.Maybe {
			return r
		}
	}
}

func (s site) do(request *http.Request) result {
	s.t.Helper()
	start := time.Now()
	r := s.read(request, must(s.client().Do(request)))
	r.took = time.Since(start)
	return r
}

// read also checks the response against the OpenAPI description, so that every test keeps that true.
func (s site) read(request *http.Request, response *http.Response) result {
	s.t.Helper()
	defer response.Body.Close()
	r := result{t: s.t, status: response.StatusCode, header: response.Header}
	r.body = string(must(io.ReadAll(response.Body)))
	if r.status >= 400 {
		must(0, json.Unmarshal([]byte(r.body), &r))
	}
	if err := httpapi.CheckResponse(request, strconv.Itoa(r.status), r.header.Get("Content-Type"), r.body); err != nil {
		s.t.Errorf("%s %s: %d %.200s: %v", request.Method, request.URL, r.status, r.body, err)
	}
	return r
}

// is checks the status, and that the body has all the parts.
func (r result) is(status int, parts ...string) result {
	r.t.Helper()
	ok := r.status == status
	for _, part := range parts {
		ok = ok && strings.Contains(r.body, part)
	}
	if !ok {
		r.t.Errorf("got %d %.300s, want %d with %q", r.status, r.body, status, parts)
	}
	return r
}

// after checks how long the call took. It is for calls in a bubble, and allows for the 20 ms by which a
// session may delay an acknowledgement.
func (r result) after(want time.Duration) result {
	r.t.Helper()
	if r.took < want || r.took > want+20*time.Millisecond {
		r.t.Errorf("got %d after %v, want it after %v", r.status, r.took, want)
	}
	return r
}

func (r result) replayed() bool { return r.header.Get("Idempotent-Replayed") == "true" }

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
