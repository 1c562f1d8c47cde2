package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/identity"
)

const forbidden = "name-forbidden"

// Each case has a fresh node, as after a restart: the name's owner has never connected.
func TestWhoMayRegisterAName(t *testing.T) {
	shop := "users: [{name: shop, names: [till-*], keys: [" + strings.Repeat("a", 32) + "]}]\n"
	open := shop + "auth: {anonymous: true}"
	rooms, all := token("alice", fields{"names": []string{"room-*"}}), token("root", fields{"names": []string{"*"}})
	for _, c := range []struct{ config, token, name, want string }{
		{"", "", "alice", ok},
		{"", "", "destinations", "reserved for the node"},
		{open, "", "alice", ok},
		{open, "", "shop", forbidden},
		{open, "", "till-1", forbidden},
		{withGuests, "", "alice", forbidden},
		{withGuests, "", "guest-1", ok},
		{withGuests, token("bob", nil), "alice", forbidden},
		{withGuests, token("a*", nil), "alice", forbidden},
		{withGuests, token("alice", nil), "alice", ok},
		{withTokens, token("alice", fields{"names": []string{}}), "alice", forbidden},
		{withTokens, rooms, "room-1", ok},
		{withTokens, rooms, "hall", forbidden},
		{withTokens, all, "destinations", forbidden},
		{withTokens + shop, all, "till-1", forbidden},
		{withTokens + shop, token("shop", nil), "till-1", ok},
	} {
		t.Run(c.name, func(t *testing.T) { contains(t, start(t, c.config).open(c.token).register(c.name), c.want) })
	}
}

func TestSubscribingDoesNotCaptureAnOfflineName(t *testing.T) {
	const alice = "hyperty://localhost/alice"
	n := start(t, withGuests)
	guest, bob := n.open(""), n.open(token("bob", nil))
	guest.subscribe(alice)
	contains(t, bob.ask("update", alice, fields{}), `"code":404`)
	guest.send(fields{"type": "update", "from": alice, "to": bob.url})
	contains(t, guest.next(), `"code":403`)
}

func TestNobodyRegistersUnderAnotherUser(t *testing.T) {
	bob := start(t, withTokens).open(token("bob", nil))
	contains(t, bob.register("bob"), ok)
	for user, want := range map[string]string{"user://localhost/bob": ok, "user://localhost/alice": forbidden} {
		value := fields{"url": "hyperty://localhost/bob", "runtime": bob.url, "user": user}
		contains(t, bob.ask("create", registry, fields{"value": value}), want)
		contains(t, bob.ask("update", registry, fields{"resource": value["url"], "value": value}), want)
	}
}

func TestNamesGoWithTheGrant(t *testing.T) {
	gone := func(s *socket, name string) {
		t.Helper()
		eventually(t, name+" is unregistered", func() bool {
			return strings.Contains(s.ask("read", registry, fields{"resource": "hyperty://localhost/" + name}), `"code":404`)
		})
	}
	n, key := start(t, withGuests), must(identity.New())
	s := n.openAs(key, token("alice", fields{"names": []string{"alice", "room"}}))
	for _, name := range []string{"alice", "room", "guest-1"} {
		contains(t, s.register(name), ok)
	}
	contains(t, s.ask("update", "mn:/session", fields{"token": token("alice", nil)}), ok)
	gone(s, "room")
	s = n.openAs(key, "")
	gone(s, "alice")
	check(t, n.reload(withGuests+"users: [{name: guest-1}]"))
	gone(s, "guest-1")
}

func TestUserTakesOverItsNameFromADeadSocket(t *testing.T) {
	n := start(t, withTokens)
	first, second := n.open(token("alice", nil)), n.open(token("alice", nil))
	contains(t, first.register("alice"), ok)
	second.relay(first, "so that the node reports its departure")
	contains(t, second.register("alice"), "in use")
	first.conn.CloseNow()
	second.next()
	contains(t, second.register("alice"), ok)
}

func TestPeersHearOfARestartBeforeItsFirstFrame(t *testing.T) {
	n, key := start(t, ""), must(identity.New())
	old, peer := n.openAs(key, ""), n.open("")
	peer.relay(old, "hello")
	old.next()
	n.openAs(key, "").relay(peer, "restarted")
	for _, want := range []string{"\x03\x01\x01", old.url, "restarted"} {
		contains(t, peer.next(), want)
	}
}

func TestNameLimitIsNamed(t *testing.T) {
	s := start(t, "").open("")
	for i := range 1024 {
		contains(t, s.register(fmt.Sprint("name-", i)), ok)
	}
	contains(t, s.register("one-more"), "at most 1024 (limits.names)")
}
