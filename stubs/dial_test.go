package stubs

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/coder/websocket"
)

func startHTTP(t *testing.T, handler http.HandlerFunc) *url.URL {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	at, _ := url.Parse(server.URL)
	return at
}

func acceptAndClose(w http.ResponseWriter, r *http.Request) {
	if conn, err := websocket.Accept(w, r, nil); err == nil {
		conn.CloseNow()
	}
}

// The JavaScript client is tested with the same table.
func TestAnAnswerThatIsNoUpgradeIsExplained(t *testing.T) {
	var answers []struct {
		Status               int
		Type, Location, Says string
	}
	text, err := os.ReadFile("testdata/upgrade-hints.json")
	if err = errors.Join(err, json.Unmarshal(text, &answers)); err != nil {
		t.Fatal(err)
	}
	for _, answer := range answers {
		server := startHTTP(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", answer.Type)
			w.Header().Set("Location", answer.Location)
			w.WriteHeader(answer.Status)
		})
		_, err := Dial(t.Context(), "ws://"+server.Host+"/ws", nil)
		if err == nil || !strings.Contains(err.Error(), answer.Says) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%+v: %v", answer, err)
		}
	}
}

func TestPlainWebSocketThroughAProxy(t *testing.T) {
	node := startHTTP(t, acceptAndClose)
	tunnelling := func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Proxy-Authorization") != "Basic YWw6cEBzcw==" { // al:p@ss
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		if r.Method != http.MethodConnect || r.Host != "node.test:80" {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		server, err := net.Dial("tcp", node.Host)
		if err != nil {
			t.Error(err)
			return
		}
		defer server.Close()
		client, _, _ := http.NewResponseController(w).Hijack()
		defer client.Close()
		io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go io.Copy(server, client)
		io.Copy(client, server)
	}
	refusingTunnels := func(other http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodConnect {
				w.WriteHeader(http.StatusForbidden)
			} else {
				other(w, r)
			}
		}
	}
	for _, test := range []struct {
		name, node string
		proxy      http.HandlerFunc
		password   string
		problem    string
	}{
		{"tunnel", "ws://node.test/ws", tunnelling, "p@ss", ""},
		{"wrong password", "ws://node.test/ws", tunnelling, "other", "407 Proxy Authentication Required (check"},
		{"no tunnels, but upgrades", "ws://node.test/ws", refusingTunnels(acceptAndClose), "", ""},
		{"neither", "ws://node.test/ws", refusingTunnels(http.NotFound), "", "CONNECT with 403"},
		{"TLS is never given up", "wss://node.test/ws", refusingTunnels(acceptAndClose), "", "CONNECT with 403"},
	} {
		proxy := startHTTP(t, test.proxy)
		proxy.User = url.UserPassword("al", test.password)
		conn, err := upgradeThrough(t.Context(), test.node, proxy, new(net.Dialer).DialContext, nil)
		if err == nil {
			conn.CloseNow()
		}
		if (err == nil) != (test.problem == "") || err != nil && !strings.Contains(err.Error(), test.problem) {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}

func TestASilentProxyIsLeftWhenTheAttemptEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	left := make(chan struct{})
	proxy := startHTTP(t, func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
		close(left)
	})
	_, err := upgradeThrough(ctx, "ws://node.test/ws", proxy, new(net.Dialer).DialContext, nil)
	if !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	<-left
}
