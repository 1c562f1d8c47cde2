package server

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/node"
)

// An address may have 1 socket that waits, and 16 for a short time.
const onePending = withTokens + "limits: {pendingLogins: 1}\n"

func TestSilentSocketsAreLimitedOnEveryProtocol(t *testing.T) {
	t.Parallel()
	n := start(t, onePending)
	n.loginEverywhere(token("alice", nil))
	closed, silent := make(chan struct{}, 16), 0
	watch := func(untilClosed func()) {
		silent++
		go func() {
			untilClosed()
			closed <- struct{}{}
		}()
	}
	for _, subprotocol := range []string{node.Subprotocol, "v12.stomp", "mqtt", "amqp"} {
		ctx, conn := n.dialWebSocket(subprotocol)
		watch(func() {
			for err := error(nil); err == nil; {
				_, _, err = conn.Read(ctx)
			}
		})
	}
	for _, listener := range []string{HTTP, STOMP, MQTT, AMQP, STOMP} {
		conn := n.dial(listener, "", false)
		watch(func() { io.Copy(io.Discard, conn) })
	}
	for range silent - 1 {
		<-closed
	}
	metrics := n.get(Metrics, "/metrics")
	// The socket for the metrics is one more, and may end the last silent one.
	refusals := regexp.MustCompile(`limits.pendingLogins"} (\d+)`).FindStringSubmatch(metrics)
	if refusals == nil || must(strconv.Atoi(refusals[1])) < silent-1 {
		t.Errorf("the limit closed %v of %d sockets", refusals, silent)
	}
	for protocol, count := range map[string]int{"native": 1, STOMP: 2, MQTT: 3, AMQP: 2} { // all that logged in
		contains(t, metrics, fmt.Sprintf(`hyroute_connections{protocol=%q} %d`, protocol, count))
	}
}

func TestPendingSocketsCountByTheAddressBehindAProxy(t *testing.T) {
	n := start(t, onePending, withAnonymous, func(c *Config) {
		c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	})
	dial := func(client string) error {
		conn, _, err := websocket.Dial(t.Context(), n.URL(), &websocket.DialOptions{
			Subprotocols: []string{"mqtt"}, HTTPHeader: http.Header{"X-Forwarded-For": {client}},
		})
		if err == nil {
			t.Cleanup(func() { conn.CloseNow() })
		}
		return err
	}
	eventually(t, "one client is refused", func() bool { return strings.Contains(fmt.Sprint(dial("192.0.2.1")), "429") })
	for i := range 20 {
		check(t, dial(fmt.Sprint("198.51.100.", i)))
		n.dial(STOMP, "", false) // from the proxy itself
	}
	n.loginEverywhere(token("alice", nil))
}

func TestWaitingReadsAreNoPendingLogins(t *testing.T) {
	t.Parallel()
	cluster := externalNATS(t)
	withAPI := func(c *Config) { c.API = true }
	owner := start(t, onePending, cluster, withAPI)
	forwarder := start(t, onePending, cluster, withAPI)
	rights := fields{"rights": []fields{{"pattern": "#", "send": true, "consume": true, "createAddress": true}}}
	headers := " HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " + token("backend", rights) + "\r\n"

	var calls []net.Conn
	for _, n := range []*testNode{owner, forwarder} {
		for range 20 {
			conn := n.dial(HTTP, "", false)
			pending := func() bool { return n.services.Auth.Pending(conn.LocalAddr().String()) != nil }
			eventually(t, "the socket is pending", pending)
			fmt.Fprint(conn, "GET /api/v1/logs/inbox?wait=300000", headers, "\r\n")
			eventually(t, "the socket is released", func() bool { return !pending() })
			calls = append(calls, conn)
		}
		contains(t, n.get(HTTP, "/healthz"), "200 OK")
	}
	writer := forwarder.dial(HTTP, "", false)
	fmt.Fprint(writer, "POST /api/v1/logs/inbox", headers, "Content-Type: text/plain\r\nContent-Length: 4\r\n\r\nnews")
	contains(t, must(http.ReadResponse(bufio.NewReader(writer), nil)).Status, "200")
	for _, conn := range calls {
		response := must(http.ReadResponse(bufio.NewReader(conn), nil))
		contains(t, string(must(io.ReadAll(response.Body))), "news")
	}
}
