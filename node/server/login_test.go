package server

import (
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/crypto/bcrypt"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/turn"
)

func TestBadTokensAreRefusedOnEveryProtocol(t *testing.T) {
	signed := func(method jwt.SigningMethod, key any) string {
		return must(jwt.NewWithClaims(method, claimsOf("alice", nil)).SignedString(key))
	}
	bad := map[string]string{
		"has expired":         token("alice", fields{"exp": time.Now().Unix() - 1}),
		"not valid yet":       token("alice", fields{"nbf": time.Now().Unix() + 600}),
		"audience":            token("alice", fields{"aud": "another.example"}),
		"not signed by a key": signed(jwt.SigningMethodHS256, []byte("not-"+secret)),
		"algorithm":           signed(jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType),
		"(exp) is missing":    token("alice", fields{"exp": nil}),
		"(sub)":               token("", nil),
	}
	// Guests are welcome here, and still a bad token must not pass as one.
	n := start(t, withGuests+"limits: {failedLogins: 1000}")
	n.loginEverywhere(token("alice", fields{"aud": "localhost"}))
	for cause, text := range bad {
		for _, protocol := range protocols {
			c := n.login(protocol, "alice", text)
			if c.admitted {
				t.Errorf("%s admits a token with the fault %q", protocol, cause)
			}
			want := map[string]string{"native": cause, "stomp": cause, "amqp": cause, "mqtt3": "20 0004", "mqtt5": "20 0086"}
			contains(t, c.answer, want[strings.TrimSuffix(protocol, "/ws")])
		}
		n.awaitLog(cause)
		if strings.Contains(n.log.String(), text) {
			t.Error("a token is in the log")
		}
	}
	contains(t, n.get(Metrics, "/metrics"), fmt.Sprintf(`hyroute_login_failures_total{protocol="native"} %d`, len(bad)))
	contains(t, n.open("Bearer "+token("alice", nil)).opened, "remove the prefix")
}

func TestClosedNodeGivesStrangersNothing(t *testing.T) {
	key := must(identity.New())
	closed := "auth: {anonymous: false}\n"
	n := start(t, closed+"users: [{name: shop, keys: ["+key.ID()+"]}]", func(c *Config) {
		c.TURN, c.AllowUnsigned = &turn.Config{Listen: anyPort}, true
		c.ICEServers = []node.ICEServer{{URLs: []string{"turn:127.0.0.1"}, Username: "u", Credential: "static"}}
	})
	for _, protocol := range protocols {
		if n.login(protocol, "shop", "").admitted {
			t.Errorf("%s admits a stranger", protocol)
		}
	}
	for _, id := range []string{"legacy", key.ID(), n.key.ID()} {
		s := &socket{t: t, url: "runtime://localhost/" + id}
		s.ctx, s.conn = n.dialWebSocket(node.Subprotocol)
		s.next()
		contains(t, s.register("x"), `"code":403`)
		contains(t, s.ask("open", "mn:/session", fields{}), `"code":40`)
	}
	contains(t, n.get(HTTP, "/.well-known/protocolstub/default.json"), `"iceServers":[]`)

	shop, relay := n.openAs(key, ""), turnUsers{n.services.Auth, "localhost"}
	contains(t, shop.opened, `"user":"shop"`)
	contains(t, shop.opened, `"credential"`)
	before := relay.Active(key.ID())
	check(t, n.reload(closed))
	contains(t, shop.next(), "4003")
	if after := relay.Active(key.ID()); !before || after {
		t.Errorf("TURN access is %v before the user's removal and %v after it", before, after)
	}
}

func TestExpiryEndsConnectionsUnlessRefreshed(t *testing.T) {
	t.Parallel()
	n := start(t, withTokens)
	short := token("alice", fields{"exp": time.Now().Unix() + 5})
	refreshed := n.open(short)
	contains(t, refreshed.opened, `"tokenExpires":`)
	contains(t, refreshed.ask("update", "mn:/session", fields{"token": token("bob", nil)}), "user-changed")
	contains(t, refreshed.ask("update", "mn:/session", fields{"token": "x"}), "token-invalid")
	contains(t, refreshed.ask("update", "mn:/session", fields{"token": token("alice", nil)}), ok)
	expectEnd(t, n.loginEverywhere(short), "expired", "4003", "a0")
	contains(t, refreshed.register("alice"), ok)
}

func TestReloadRevokesLiveConnections(t *testing.T) {
	const alice = "users: [{name: alice}]\n"
	for _, next := range []string{
		alice + "auth: {revokedUsers: [alice], jwt: {secret: " + secret + "}}",
		alice + "auth: {jwt: {secret: rotated-" + secret + "}}",
		withTokens,
	} {
		n := start(t, alice+withTokens)
		all := n.loginEverywhere(token("alice", nil))
		check(t, n.reload(next))
		expectEnd(t, all, "revoked", "4003", "87")
		contains(t, n.open(token("alice", nil)).opened, `"code":40`)
	}
}

func userWithPasscode(name string) string {
	return fmt.Sprintf("- {name: %s, passcode: '%s'}\n", name, must(bcrypt.GenerateFromPassword([]byte("right"), 4)))
}

func TestRemovedUserIsDisconnected(t *testing.T) {
	bob := "users:\n" + userWithPasscode("bob")
	n := start(t, bob+userWithPasscode("alice"))
	all := map[string]connection{"stomp": n.login("stomp", "alice", "right"), "mqtt5": n.login("mqtt5", "alice", "right")}
	all["amqp"] = n.login("amqp", "alice", "right")
	stays := n.login("stomp", "bob", "right")
	check(t, n.reload(bob))
	expectEnd(t, all, "revoked", "", "87")
	fmt.Fprint(stays.conn, "DISCONNECT\nreceipt:1\n\n\x00")
	contains(t, stays.next(), "RECEIPT")
}

func TestFailedLoginsAreThrottled(t *testing.T) {
	n := start(t, withTokens+"limits: {failedLogins: 2}\nusers:\n"+userWithPasscode("alice")+userWithPasscode("bob"))
	contains(t, n.login("stomp", "alice", "right").answer, "CONNECTED")
	for range 2 {
		contains(t, n.login("stomp", "alice", "wrong").answer, "wrong user name or passcode")
	}
	contains(t, n.login("stomp", "alice", "right").answer, "limits.failedLogins")
	contains(t, n.login("stomp", "bob", "right").answer, "CONNECTED")
	contains(t, n.login("stomp", "alice", token("alice", nil)).answer, "CONNECTED")
	n.awaitLog(`msg="login failed" protocol=stomp remote=127.0.0.1:`)
}

func TestReceiversSeeTheVerifiedUser(t *testing.T) {
	n := start(t, withGuests)
	key := must(identity.New())
	alice, guest := n.openAs(key, token("alice", nil)), n.open("")

	alice.send(fields{"type": "execute", "from": alice.url + "/p2p", "to": guest.url + "/p2p", "user": "root"})
	contains(t, guest.next(), `/p2p","user":"alice"}`)
	guest.send(fields{"type": "update", "from": guest.url, "to": alice.url, "user": "root"})
	contains(t, alice.next(), alice.url+`"}`)

	alice.relay(guest, "first")
	alice.relay(guest, "second")
	named := `{"handle":1,"peer":"` + alice.url + `","user":"alice"}`
	for _, want := range []string{alice.url, named, "first", "second"} {
		contains(t, guest.next(), want)
	}
	n.openAs(key, "").relay(guest, "logged out")
	for _, want := range []string{`"revoked":true`, `"user":""`, "logged out"} {
		contains(t, guest.next(), want)
	}

	c := n.login("stomp", "root", token("alice", nil))
	fmt.Fprint(c.conn, "SUBSCRIBE\nid:1\ndestination:/queue/jobs.a\n\n\x00SEND\ndestination:/queue/jobs.a\n\n\x00")
	contains(t, c.next(), "hyroute-user:alice")
	fmt.Fprint(c.conn, "SEND\ndestination:/queue/payroll\n\n\x00")
	contains(t, c.next(), "ERROR")
}

func TestClosedNodesFederateByKey(t *testing.T) {
	// Each configuration names the other node, so the sockets come first.
	var sockets [2]*httptest.Server
	var keyFiles, ids [2]string
	for i := range 2 {
		sockets[i], keyFiles[i] = httptest.NewUnstartedServer(nil), filepath.Join(t.TempDir(), "node.key")
		t.Cleanup(sockets[i].Close)
		ids[i] = must(identity.LoadOrNew(keyFiles[i])).ID()
	}
	var clients [2]connection
	for i := range 2 {
		n := start(t, withTokens+fmt.Sprintf("node: {key: '%s'}\npeers: {n%d.localhost: {url: 'ws://%s/ws'}}\n"+
			"users: [{name: peer, keys: [%s], rights: [{pattern: '#', send: true}]}]",
			keyFiles[i], 1-i, sockets[1-i].Listener.Addr(), ids[1-i]),
			func(c *Config) { c.Domain = fmt.Sprintf("n%d.localhost", i) })
		sockets[i].Config.Handler = n
		sockets[i].Start()
		clients[i] = n.login("stomp", "", token("alice", nil))
	}
	fmt.Fprint(clients[1].conn, "SUBSCRIBE\nid:1\ndestination:/queue/jobs.a\nreceipt:1\n\n\x00")
	contains(t, clients[1].next(), "RECEIPT")
	fmt.Fprint(clients[0].conn, "SEND\ndestination:queue\\c//n1.localhost/jobs.a\nreceipt:1\n\nx\x00")
	contains(t, clients[0].next(), "RECEIPT")
	contains(t, clients[1].next(), "hyroute-user:peer")
}
