package httpapi_test

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

var allCalls = []string{
	"POST send/alice", "POST request/alice", "POST queues/a", "POST topics/a",
	"POST rooms/a/broadcast", "GET rooms/a/members", "DELETE rooms/a/members/x",
	"GET rooms", "GET logs", "GET logs/a", "POST logs/a", "DELETE logs/a", "DELETE log-entries/a?user=u",
	"GET users", "POST users/a/send", "POST users/a/logout", "POST users/a/renew",
}

func TestEveryCallNeedsAValidToken(t *testing.T) {
	t.Parallel()
	settings := withLogins()
	settings.Limits.FailedLogins = 1000
	s := start(t, server.Config{Settings: settings})
	s.call("POST topics/a", "").is(200)
	settings.Auth.RevokedUsers = []string{"backend"}
	must(0, s.Reload())
	expired := must(auth.Token{User: "x", Expires: time.Now().Add(-time.Hour)}.Sign([]byte(secret)))
	forged := must(auth.Token{User: "x", Expires: time.Now().Add(time.Hour)}.Sign([]byte(secret + "!")))
	for _, line := range allCalls {
		for _, token := range []string{"", "junk", expired, forged, s.token} {
			refusal := s.with(token).call(line, "").is(401, `"code":"unauthorized"`)
			equal(t, refusal.header.Get("WWW-Authenticate"), "Bearer")
		}
		s.call(line, "", "Authorization", "Basic eDp5").is(401, "Bearer")
	}
	s.with("").call("GET openapi.json", "").is(200)
}

func TestOnlyGuessesAreThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		settings := withLogins()
		settings.Limits.FailedLogins, settings.Auth.RevokedUsers = 1, []string{"revoked"}
		s := startInBubble(t, server.Config{Settings: settings})
		sign := func(life time.Duration, audience, key string) string {
			return must(auth.Token{User: "x", Expires: time.Now().Add(life), Audience: audience}.Sign([]byte(key)))
		}
		for _, forgedGets := range []int{401, 429} {
			for _, token := range []string{"", token("revoked"), sign(-time.Hour, "", secret), sign(time.Hour, "a", secret)} {
				s.with(token).call("POST topics/a", "").is(401)
			}
			s.with(sign(time.Hour, "", secret+"!")).call("POST topics/a", "").is(forgedGets)
			s.with(sign(-time.Hour, "", secret+"!")).call("POST topics/a", "").is(429)
		}
		guesser := s.with(sign(time.Hour, "", secret+"!"))
		time.Sleep(time.Minute - time.Second)
		guesser.call("POST topics/a", "").is(429)
		time.Sleep(time.Second)
		guesser.call("POST topics/a", "").is(401)
	})
}

func TestAnAnonymousCallerMayOnlyUseAddressesOnANodeWithLogins(t *testing.T) {
	t.Parallel()
	settings := withLogins()
	settings.Auth.Anonymous = new(true)
	s := start(t, server.Config{Settings: settings})
	s.connect(host.Options{Name: "alice", Listener: func(m *host.Message) { m.Reply("user " + m.User + ".") }})
	s.with("").call("POST request/alice"+patient, "").is(200, "user .")
	for _, line := range allCalls[2:] {
		s.with("").call(line, "").is(401)
	}
}

func TestRoomPermissionsAreThoseOfMembers(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins()})
	must(s.connect(host.Options{}).Join(s.context(), "a", host.JoinOptions{}))
	status := map[bool]int{true: 200, false: 403}
	for bits := range 16 {
		right := destinations.Right{
			Pattern: "rooms.a", Send: bits&1 != 0, Consume: bits&2 != 0, Observe: bits&4 != 0, Manage: bits&8 != 0,
		}
		u := s.with(token("u", right))
		client := s.connect(host.Options{Token: u.token})
		room, err := client.Join(s.context(), "a", host.JoinOptions{})
		u.call("GET rooms/a/members", "").is(status[err == nil])
		u.call("POST rooms/a/broadcast"+patient, "").is(status[err == nil && !room.Self().ReadOnly])
		u.call("DELETE rooms/a/members/x", "").is(map[bool]int{true: 404, false: 403}[right.Manage])
		u.call("GET logs/a", "").is(status[err == nil])
		u.call("POST logs/a", "").is(status[err == nil && !room.Self().ReadOnly])
		u.call("DELETE log-entries/a?id=1-1", "").is(status[err == nil || right.Manage])
		u.call("DELETE log-entries/a?user=u", "").is(status[right.Manage])
		u.call("DELETE logs/a", "").is(status[right.Manage])
		u.call("GET rooms/b/members", "").is(403)
		client.Close()
	}
}

func TestMessagingRulesApply(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "node.yaml")
	must(0, os.WriteFile(file, []byte("auth: {jwt: {secret: "+secret+"}, messaging: [{to: {user: backend}}]}"), 0o600))
	s := start(t, server.Config{ConfigFile: file}).with(token("backend"))
	alice := s.connect(host.Options{Name: "alice", Listener: func(*host.Message) {}})
	s.call("POST send/alice"+patient, "x").is(200)
	eve := s.with(token("eve"))
	eve.call("POST send/"+path.Base(alice.URL())+patient, "x").is(403, `"code":"refused"`, `"maybe":false`)
	eve.call("POST send/alice?timeout=1000", "x").is(404, `"code":"not-found"`, `"maybe":false`)
}

func TestRatesAreSharedWithTheUsersOtherClients(t *testing.T) {
	t.Parallel()
	settings := withLogins()
	settings.Limits.PerUser.MessagesPerSecond = 1
	s := start(t, server.Config{Settings: settings, STOMP: "127.0.0.1:0"})
	// Each of these senders reserves a turn, so together they use up the user's rate for minutes.
	const senders = 200
	for range senders {
		conn := must(net.Dial("tcp", s.Addr(server.STOMP).String()))
		defer conn.Close()
		fmt.Fprintf(conn, "CONNECT\naccept-version:1.2\npasscode:%s\n\n\x00SEND\ndestination:a\n\n\x00",
			token("backend", allRights))
		must(conn.Read(make([]byte, 1)))
	}
	s = s.with(token("backend", allRights, userRights))
	for _, line := range allCalls {
		s.call(line, "x").is(429, `"reason":"rate-limit"`, "limits.perUser.messagesPerSecond")
	}
	s.with(token("other", allRights)).call("POST queues/a", "x").is(200)
}

func TestATokenIsOneConnectionWhileItHasCalls(t *testing.T) {
	t.Parallel()
	settings := withLogins()
	settings.Limits.PerUser.Connections = 1
	s := start(t, server.Config{Settings: settings})
	requests := make(chan *host.Message, 1)
	s.connect(host.Options{Name: "alice", Listener: func(m *host.Message) { requests <- m }})
	answered := make(chan result)
	go func() { answered <- s.call("POST request/alice"+patient, "") }()
	request := <-requests
	second := s.with(token("backend", allRights, allRights))
	second.call("POST topics/a", "").is(429, "limits.perUser.connections")
	s.call("POST topics/a", "").is(200)
	request.Reply("")
	(<-answered).is(200)
	second.call("POST topics/a", "").is(200)
}

func TestACallEndsWithItsLogin(t *testing.T) {
	t.Parallel()
	settings := withLogins()
	s := start(t, server.Config{Settings: settings})
	s.connect(host.Options{Name: "alice", Listener: func(*host.Message) {
		settings.Auth.RevokedUsers = []string{"backend"}
		must(0, s.Reload())
	}})
	s.call("POST request/alice"+patient, "").is(401, `"maybe":true`)
}

func TestOriginsAreThoseOfWebSockets(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{Settings: withLogins(), Origins: []string{"*.example.org", "https://secure.example"}})
	for origin, admitted := range map[string]bool{
		"http://a.example.org": true, "https://A.Example.org": true, "https://secure.example": true,
		"http://secure.example": false, "http://example.org": false, "http://a.example.org.other.example": false,
		"http://a.example.org:81": false, "null": false, s.url(): true,
	} {
		options := &websocket.DialOptions{HTTPHeader: http.Header{"Origin": {origin}}}
		socket, _, err := websocket.Dial(s.context(), s.url()+"/ws", options)
		if equal(t, err == nil, admitted); err == nil {
			socket.CloseNow()
		}
		for _, line := range []string{"POST topics/a", "OPTIONS topics/a"} {
			r := s.call(line, "", "Origin", origin)
			equal(t, r.status != 403, admitted)
			equal(t, r.header.Get("Access-Control-Allow-Origin") == origin, admitted)
		}
	}
}

func TestAnotherSiteCannotPostAFormToANodeWithoutLogins(t *testing.T) {
	t.Parallel()
	s := start(t, server.Config{})
	for _, line := range allCalls {
		for _, origin := range []string{"https://other.example", "null"} {
			s.call(line, "a=1", "Content-Type", form, "Origin", origin).is(403, "--origins")
		}
	}
	s.with("junk").call("POST topics/a", "", "Origin", "https://other.example").is(401)
	listed := start(t, server.Config{Origins: []string{"other.example"}})
	listed.call("POST topics/a", "", "Origin", "https://other.example").is(200)
	start(t, server.Config{Settings: withLogins()}).call("POST topics/a", "", "Origin", "https://other.example").is(200)
}

func TestTheConfigurationFileTurnsTheAPIOnAndOff(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "node.yaml")
	must(0, os.WriteFile(file, []byte("api: true"), 0o600))
	s := site{Server: must(server.Start(server.Config{InMemory: true, Listen: "127.0.0.1:0", ConfigFile: file})), t: t}
	defer s.Close()
	s.call("POST topics/a", "").is(200)
	must(0, os.WriteFile(file, []byte("api: false"), 0o600))
	must(0, s.Reload())
	s.call("POST topics/a", "").is(404, "--api")
}
