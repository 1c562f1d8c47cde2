package rooms_test

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

func wantAnswer(t *testing.T, got, status string, parts ...string) {
	t.Helper()
	for _, part := range append(parts, status+" ") {
		if !strings.Contains(got, part) {
			t.Errorf("got %s, want %s with %s", got, status, part)
		}
	}
}

// TestRoomAwayFromTheOwner uses a room on one node, while another has its log and serves the HTTP API.
func TestRoomAwayFromTheOwner(t *testing.T) {
	t.Parallel()
	const bobsRights = "users: [{name: bob, rights: [{pattern: '#', send: true, consume: true}]}]"
	c := startCluster(t, 2, noFailures, withTokens+bobsRights)
	owner, other := c.sites[0], c.sites[1]
	ann, token := c.connect(owner, as("ann", writer, remover)), as("backend", writer, remover).Token
	room := c.roomAt(other, ann)
	a := ann.enter(t, room, "a", host.JoinOptions{})
	b := c.connect(owner, as("bob")).enter(t, room, "b", host.JoinOptions{})
	reader := c.connect(other, as("reader", observer)).enter(t, room, "reader", host.JoinOptions{})
	wantError(t, c.connect(other, as("eve")).tryJoin(room), host.Refused, "forbidden")
	wantError(t, reader.Broadcast(a.ctx, 1), host.Refused, "read-only")

	members := "rooms/" + room + "/members"
	wantAnswer(t, other.api(token, "GET", members, ""), "200", `"ann"`, `"bob"`, `"readOnly":true`)
	wantAnswer(t, owner.api(token, "GET", "rooms?match=team.*", ""), "200", `{"room":"`+room+`","members":3}`)
	wantAnswer(t, owner.api(token, "DELETE", members+"/"+url.PathEscape(reader.Self().ID), ""), "200", `"removed":1`)
	reader.expectRemoval()
	wantAnswer(t, other.api(token, "POST", "rooms/"+room+"/broadcast", "1"), "200", `"recipients":2`)
	a.expect("join b", "join reader", "removed reader", ": 1")

	other.configure(withTokens + "users: [{name: bob}]")
	check(t, other.node.Load().Reload())
	a.expect("forbidden b")
	eventually(t, "bob's room has closed", func() bool { return b.Err() != nil })
	check(t, a.Leave(a.ctx))

	// Whoever has taken the room's name cannot lock out those with the secret of its log.
	right, wrong := host.JoinOptions{Secret: secret}, host.JoinOptions{Secret: "another " + secret}
	first := ann.enter(t, room, "first", right)
	check(t, must(first.OpenLog(a.ctx, host.RoomLogOptions{Live: true})).Append(a.ctx, "entry"))
	check(t, first.Leave(a.ctx))
	ann.enter(t, room, "squatter", wrong)
	wantError(t, ann.tryJoin(room), host.Refused, "wrong-secret")
	wantAnswer(t, owner.api(token, "POST", "rooms/"+room+"/broadcast", "1"), "409", "wrong-secret")
	other.expectLog(must(ann.openLog(room, right)), "entry ann entry;current;")
}

// TestJoinNeedsTheOwnersTicket covers what only the owner checks.
func TestJoinNeedsTheOwnersTicket(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, noFailures, "")
	me := c.connect(c.sites[0], host.Options{})
	endpoint := must(me.Register(me.URL()+"/rooms/x", func(*host.Message) {}))
	ask := func(to string, q roomwire.Request) (answer roomwire.Answer, err error) {
		draft := host.Draft{From: endpoint.Address(), To: to, Value: q}
		reply, err := me.PostRequest(draft).Response(c.sites[0].ctx)
		if err == nil {
			err = reply.JSON(&answer)
		}
		return answer, err
	}
	q := roomwire.Request{Do: roomwire.Join, Room: roomName, Address: me.Address(), Version: 1, Movable: true}
	moved := must(ask(service, q))
	q.Proof = moved.Proof
	for _, change := range []func(*roomwire.Request){
		func(q *roomwire.Request) { q.Proof = "" },
		func(q *roomwire.Request) { q.Address = "hyperty://localhost/another" },
		func(q *roomwire.Request) { q.Movable = false },
	} {
		changed := q
		change(&changed)
		if _, err := ask(moved.Service, changed); err == nil {
			t.Errorf("%+v was accepted", changed)
		}
	}
	must(ask(moved.Service, q))
}

// TestCrashes silences the owner, and then the node that has a room.
func TestCrashes(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startCluster(t, 3, 2*time.Second, "")
	owner := c.owner()
	survivors := slices.DeleteFunc(slices.Clone(c.sites), func(s *site) bool { return s == owner })
	ann, bob := c.connect(survivors[0], host.Options{}), c.connect(survivors[1], host.Options{})
	var pairs [][]*member // in a room of each survivor, and of the owner
	for _, room := range []string{c.roomAt(survivors[0], ann), c.roomAt(survivors[1], ann), c.roomAt(owner, ann)} {
		a, b := ann.enter(t, room, "a", host.JoinOptions{}), bob.enter(t, room, "b", host.JoinOptions{})
		a.expect("join b")
		pairs = append(pairs, []*member{a, b})
	}
	written := must(pairs[0][0].OpenLog(owner.ctx, host.RoomLogOptions{Live: true}))
	read := must(pairs[0][1].OpenLog(owner.ctx, host.RoomLogOptions{Live: true}))
	check(t, written.Append(owner.ctx, "before"))

	underTraffic(pairs[2], func() {
		c.crash(owner)
		check(t, written.Append(owner.ctx, "during"))
		owner.expectLog(read, "entry before;entry during;current;")
	})
	victim := slices.IndexFunc(survivors, func(s *site) bool { return s != c.owner() })
	underTraffic(pairs[victim], func() {
		c.crash(survivors[victim])
		c.awaitBalance()
	})
}
