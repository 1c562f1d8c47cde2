package server

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// ask sends a request to a listener on loopback. PORT in a header stands for the listener's port. The paths /ws and
// /mqtt ask for a WebSocket.
func ask(t *testing.T, at net.Addr, line string, headers ...string) (status int, body string) {
	t.Helper()
	_, port, _ := net.SplitHostPort(at.String())
	method, path, _ := strings.Cut(line, " ")
	request := must(http.NewRequestWithContext(t.Context(), method, "http://127.0.0.1:"+port+path, nil))
	if path == "/ws" || path == "/mqtt" {
		headers = append(headers, "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13",
			"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==")
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(strings.ReplaceAll(header, "PORT", port), ": ")
		request.Header.Set(name, value)
	}
	request.Host = request.Header.Get("Host")
	response := must(http.DefaultClient.Do(request))
	defer response.Body.Close()
	if response.StatusCode == http.StatusSwitchingProtocols {
		return response.StatusCode, ""
	}
	return response.StatusCode, string(must(io.ReadAll(response.Body)))
}

func expectAdmitted(t *testing.T, want bool, at net.Addr, line string, headers ...string) {
	t.Helper()
	status, body := ask(t, at, line, headers...)
	refused := status == http.StatusForbidden && strings.Contains(body, "--origins")
	if want && status >= 300 || !want && !refused {
		t.Errorf("%s with %q: got %d %s", line, headers, status, body)
	}
}

func withAPI(c *Config)       { c.API = true }
func withAnonymous(c *Config) { c.Anonymous = true }

const stranger = "Origin: https://news.example"

func TestALocalNodeAdmitsOnlyLocalPages(t *testing.T) {
	n := start(t, "")
	for origin, admitted := range map[string]bool{
		"": true, "http://localhost:5173": true, "https://App.localhost": true, "http://127.8.0.1:3000": true,
		"http://[::1]:3000": true, "capacitor://localhost": true, "tauri://localhost": true, "file://": true,
		"chrome-extension://abcdef": true, "127.0.0.1:PORT": true,
		"https://news.example": false, "null": false, "http://localhost.example": false, "http://192.0.2.1:PORT": false,
		"http://127.0.0.1.example": false, "http://localhost@news.example": false, "ipfs://abcdef": false,
	} {
		for _, path := range []string{"/ws", "/mqtt"} {
			expectAdmitted(t, admitted, n.Addr(HTTP), "GET "+path, "Origin: "+origin)
		}
	}
	expectAdmitted(t, true, n.Addr(HTTP), "GET /ws", "Origin: http://localhost:5173", "Host: dev.example:PORT")
	n.awaitLog("--origins")
	if lines := strings.Count(n.log.String(), "page refused"); lines > 2 {
		t.Errorf("%d lines are logged", lines)
	}
}

func TestALocalNodeIsServedOnlyUnderALocalName(t *testing.T) {
	n := start(t, "", withConsolePage, withAPI)
	at := n.Addr(HTTP)
	for host, admitted := range map[string]bool{
		"localhost:PORT": true, "a.localhost:PORT": true, "[::1]:PORT": true, "10.0.2.2:PORT": true,
		"host.docker.internal:PORT": true, "laptop:PORT": true,
		"news.example:PORT": false, "localhost.example:PORT": false,
	} {
		for _, line := range []string{"GET /console/", "GET /api/v1/queues"} {
			expectAdmitted(t, admitted, at, line, "Host: "+host)
		}
		for _, line := range []string{"GET /ws", "POST /api/v1/topics/a"} {
			expectAdmitted(t, admitted, at, line, "Host: "+host, "Origin: http://"+host)
			expectAdmitted(t, true, at, line, "Host: "+host) // no page
		}
	}
	at = start(t, "", withConsolePage, withAnonymous).Addr(HTTP)
	for _, line := range []string{"GET /console/", "GET /api/v1/queues"} {
		expectAdmitted(t, false, at, line, "Host: news.example:PORT", "X-Forwarded-For: 192.0.2.1") // a page's own header
	}
}

func TestTheMetricsListenerIsServedOnlyUnderALocalName(t *testing.T) {
	for _, settings := range []string{"", withTokens} {
		at := start(t, settings, func(c *Config) {
			c.Metrics, c.Pprof, c.Origins = "127.0.0.1:0", true, []string{"https://*.own.example"}
		}).Addr(Metrics)
		for _, line := range []string{"GET /metrics", "GET /debug/pprof/", "POST /debug/pprof/symbol"} {
			expectAdmitted(t, true, at, line, "Host: localhost:PORT")
			expectAdmitted(t, true, at, line, "Host: a.own.example:PORT")
			expectAdmitted(t, true, at, line, "Host: news.example", "X-Forwarded-For: 192.0.2.1")
			expectAdmitted(t, false, at, line, "Host: news.example:PORT")
			expectAdmitted(t, false, at, line, "Host: news.example:PORT", "X-Forwarded-For: 192.0.2.1")
		}
		expectAdmitted(t, true, at, "GET /healthz", "Host: news.example:PORT")
	}
}

func TestRequestsThroughAProxyAreNotLimitedToLocalPages(t *testing.T) {
	at := start(t, "", withConsolePage, withAnonymous).Addr(HTTP)
	for _, forwarded := range []string{"X-Forwarded-For: 192.0.2.1", "Forwarded: for=192.0.2.1", "Via: 1.1 proxy"} {
		expectAdmitted(t, true, at, "GET /ws", stranger, forwarded)
		for _, line := range []string{"GET /console/", "GET /api/v1/queues"} {
			expectAdmitted(t, true, at, line, "Host: node.example", forwarded)
		}
	}
	expectAdmitted(t, true, at, "GET /ws", "Host: node.example", "Origin: https://node.example")
}

func TestOnlyAnOpenNodeOnLoopbackIsLimitedToLocalPages(t *testing.T) {
	for _, change := range []func(*Config){
		func(c *Config) { c.Origins = []string{"news.example"} },
		func(c *Config) { c.PublicURL = "wss://node.example/ws" },
	} {
		expectAdmitted(t, true, start(t, "", change, withAnonymous).Addr(HTTP), "GET /ws", stranger)
	}
	n := start(t, "")
	expectAdmitted(t, false, n.Addr(HTTP), "GET /ws", stranger)
	check(t, n.reload(withTokens))
	expectAdmitted(t, true, n.Addr(HTTP), "GET /ws", stranger)
}

func TestAMountedNodeFollowsItsProgramsAddress(t *testing.T) {
	n := start(t, "", withAnonymous, func(c *Config) { c.Listen = "" })
	for address, admitted := range map[string]bool{"": false, "localhost:8080": false, ":8080": true} {
		program := httptest.NewUnstartedServer(n)
		program.Config.Addr = address // the test's listener is on loopback all the same
		program.Start()
		expectAdmitted(t, admitted, program.Listener.Addr(), "GET /ws", stranger)
		program.Close()
	}
}

func TestAProxysPasswordIsNoToken(t *testing.T) {
	const password = "Authorization: Basic b3BzOnNlc2FtZQ=="
	n := start(t, "", withAPI)
	expectAdmitted(t, true, n.Addr(HTTP), "GET /api/v1/queues", password)
	expectAdmitted(t, false, n.Addr(HTTP), "POST /api/v1/topics/a", password, stranger)
	check(t, n.reload(withTokens))
	_, body := ask(t, n.Addr(HTTP), "GET /api/v1/queues", password)
	contains(t, body, "proxy's password")
}
