package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// A socket speaks docs/internals/protocol.md without a client library.
type socket struct {
	t      *testing.T
	ctx    context.Context
	conn   *websocket.Conn
	url    string
	opened string // the answer to open
}

func (n *testNode) dialWebSocket(protocol string) (context.Context, *websocket.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), timeouts.Long)
	conn, _, err := websocket.Dial(ctx, n.URL(), &websocket.DialOptions{Subprotocols: []string{protocol}})
	n.t.Cleanup(cancel)
	check(n.t, err)
	n.t.Cleanup(func() { conn.CloseNow() })
	return ctx, conn
}

func (n *testNode) open(token string) *socket { return n.openAs(must(identity.New()), token) }

func (n *testNode) openAs(key *identity.Key, token string) *socket {
	s := &socket{t: n.t, url: "runtime://localhost/" + key.ID()}
	s.ctx, s.conn = n.dialWebSocket(node.Subprotocol)
	var handshake struct{ Body struct{ Nonce string } }
	check(n.t, json.Unmarshal([]byte(s.next()), &handshake))
	p := must(key.ProveOpen(handshake.Body.Nonce, address.MustParse(s.url), "localhost"))
	s.opened = s.ask("open", "mn:/session",
		fields{"key": p.Key, "signature": p.Signature, "nonce": p.Nonce, "token": token, "protocol": 2})
	return s
}

// next returns the next message, or the error that ended the socket.
func (s *socket) next() string {
	for {
		_, b, err := s.conn.Read(s.ctx)
		if err != nil {
			return err.Error()
		}
		// The node sends this notice when one of its services has connected, which can be after the test's clients.
		if !strings.HasSuffix(string(b), `"body":{"notifies":true}}`) {
			return string(b)
		}
	}
}

func (s *socket) send(m fields) {
	m["id"] = 1
	check(s.t, s.conn.Write(s.ctx, websocket.MessageText, must(json.Marshal(m))))
}

func (s *socket) ask(kind, to string, body fields) string {
	s.send(fields{"type": kind, "from": s.url, "to": to, "body": body})
	return s.next()
}

const registry = "domain://registry.localhost"

func (s *socket) register(name string) string {
	return s.ask("create", registry, fields{"value": fields{"url": "hyperty://localhost/" + name, "runtime": s.url}})
}

func (s *socket) subscribe(addresses ...string) string {
	return s.ask("subscribe", "domain://msg-node.localhost/sm", fields{"subscribe": addresses})
}

func (s *socket) relay(to *socket, content string) {
	check(s.t, s.conn.Write(s.ctx, websocket.MessageBinary, frame.AppendName(nil, 1, to.url)))
	check(s.t, s.conn.Write(s.ctx, websocket.MessageBinary, append(frame.AppendForward(nil, 1), content...)))
}

// A connection is the outcome of a login in any protocol.
type connection struct {
	admitted bool
	answer   string
	next     func() string // MQTT packets start with their first bytes in hexadecimal
	conn     net.Conn      // nil for the native protocol
}

var protocols = []string{"native", "stomp", "stomp/ws", "mqtt3", "mqtt5", "mqtt5/ws", "amqp", "amqp/ws"}

func (n *testNode) login(protocol, name, password string) connection {
	switch protocol, ws := strings.CutSuffix(protocol, "/ws"); protocol {
	case "native":
		s := n.open(password)
		return connection{admitted: strings.Contains(s.opened, ok), answer: s.opened, next: s.next}
	case "stomp":
		return loginSTOMP(n.dial(STOMP, "v12.stomp", ws), name, password)
	case "amqp":
		return loginAMQP(n.dial(AMQP, "amqp", ws), name, password)
	default:
		return loginMQTT(n.dial(MQTT, "mqtt", ws), protocol == "mqtt5", name, password)
	}
}

const ok = `"code":200`

func (n *testNode) dial(listener, subprotocol string, ws bool) net.Conn {
	if ws {
		ctx, conn := n.dialWebSocket(subprotocol)
		if listener == STOMP {
			return websocket.NetConn(ctx, conn, websocket.MessageText)
		}
		return websocket.NetConn(ctx, conn, websocket.MessageBinary)
	}
	conn := must(net.Dial("tcp", n.Addr(listener).String()))
	n.t.Cleanup(func() { conn.Close() })
	check(n.t, conn.SetDeadline(time.Now().Add(timeouts.Long)))
	return conn
}

func loginSTOMP(conn net.Conn, name, password string) connection {
	c := &testclient.STOMPConn{Conn: testclient.NewConn(conn)}
	describe := func(frame testclient.Frame, err error) string {
		if err != nil && !errors.Is(err, testclient.ErrUnexpected) {
			return err.Error()
		}
		return string(frame)
	}
	frame, err := c.Login("localhost", "login:"+name, "passcode:"+password)
	return connection{err == nil, describe(frame, err), func() string { return describe(c.Next()) }, conn}
}

func loginMQTT(conn net.Conn, v5 bool, name, password string) connection {
	c := &testclient.MQTTConn{Conn: testclient.NewConn(conn), V5: v5}
	describe := func(first byte, body []byte, err error) string {
		if err != nil && !errors.Is(err, testclient.ErrRefused) {
			return err.Error()
		}
		return fmt.Sprintf("%x %.2x %q", first, body, body)
	}
	body, err := c.Login("", testclient.CleanStart, nil, name, password)
	answer := describe(testclient.MQTTConnack, body, err)
	return connection{strings.HasPrefix(answer, "20 0000"), answer, func() string { return describe(c.Next()) }, conn}
}

// loginEverywhere logs in once in each protocol.
func (n *testNode) loginEverywhere(token string) map[string]connection {
	n.t.Helper()
	all := map[string]connection{}
	for _, protocol := range protocols {
		if all[protocol] = n.login(protocol, "token", token); !all[protocol].admitted {
			n.t.Fatalf("%s: %s", protocol, all[protocol].answer)
		}
	}
	return all
}

// expectEnd checks that each client is told the cause. MQTT 3 has no packet for that.
func expectEnd(t *testing.T, all map[string]connection, cause, closeCode, mqttCode string) {
	t.Helper()
	for protocol, c := range all {
		want := map[string][]string{
			"native": {closeCode, cause}, "stomp": {"ERROR", cause}, "mqtt5": {"e0 " + mqttCode}, "mqtt3": {"EOF"},
			"amqp": {"amqp:", cause},
		}
		got := c.next()
		for _, part := range want[strings.TrimSuffix(protocol, "/ws")] {
			contains(t, protocol+": "+got, part)
		}
		if c.conn != nil {
			c.conn.Close()
		}
	}
}
