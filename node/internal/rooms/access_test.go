package rooms_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	secret     = "a-secret-of-thirty-two-bytes-or-more"
	withTokens = "auth: {anonymous: true, jwt: {secret: " + secret + "}}\n"
	service    = "hyperty://localhost/" + roomwire.Service
)

func as(user string, rights ...destinations.Right) host.Options {
	token := auth.Token{User: user, Expires: time.Now().Add(time.Hour), Rights: rights}
	return host.Options{Token: must(token.Sign([]byte(secret)))}
}

func (c *client) tryJoin(name string) error {
	_, err := c.Join(c.site.Load().ctx, name, host.JoinOptions{})
	return err
}

func TestPermissions(t *testing.T) {
	onBothRoutes(t, inBubble(func(t *testing.T, directLimit int) {
		s := startBubbleSite(t, withTokens+"users: [{name: bob, rights: [{pattern: '#', send: true, consume: true}]}]")
		a := s.join("a", directLimit, as("alice", destinations.Right{Pattern: "rooms.team.*", Send: true, Consume: true}))
		for _, name := range []string{"board", "team.red.private", "team.#"} {
			wantError(t, a.client.tryJoin(name), host.Refused, "forbidden")
		}
		reader := s.connect(as("reader", destinations.Right{Pattern: "#", Consume: true}))
		wantError(t, reader.tryJoin(roomName), host.Refused, "forbidden")
		wantError(t, s.connect(host.Options{}).tryJoin(roomName), host.Refused, "login-required")

		b := s.join("b", directLimit, as("bob"))
		if users := b.Members()[0].User + " " + b.Self().User; users != "alice bob" {
			t.Errorf("got the users %q", users)
		}
		s.configure(withTokens + "users: [{name: bob}]")
		check(t, s.node.Load().Reload())
		a.expect("join b", "forbidden b")
		a.say("secret")
		for e := range b.Events(s.ctx) {
			t.Errorf("the removed member got %q", describe(e))
		}
		wantError(t, b.Err(), host.Refused, "forbidden")
	}))
}

func TestARefusedLoginEndsTheRoomUnlessItCanBeRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, withTokens)
		all := destinations.Right{Pattern: "#", Send: true, Consume: true}
		login, first, restarted := as("alice", all), s.node.Load(), make(chan struct{})
		var refused atomic.Bool
		renew := func(context.Context) (string, error) { // is refused once; a second refusal would end the room
			if s.node.Load() != first {
				if <-restarted; refused.Swap(true) {
					expires := time.Now().Add(time.Hour)
					token := auth.Token{User: "alice", Expires: expires, Rights: []destinations.Right{all}}
					return token.Sign([]byte(secret + "-rotated"))
				}
			}
			return login.Token, nil
		}
		fixed, renewing := s.join("fixed", 0, login), s.join("renewing", 0, host.Options{TokenFunc: renew})
		s.stop()
		s.configure(strings.Replace(withTokens, secret, secret+"-rotated", 1))
		s.start()
		close(restarted)
		wantError(t, fixed.SetState(s.ctx, 1), host.Unauthorized, "")
		wantError(t, fixed.Broadcast(s.ctx, "late"), host.Unauthorized, "")
		check(t, renewing.SetState(s.ctx, 1))
	})
}

func TestOnlyMembersAreHeard(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, "")
	a, b, _ := s.trio(16)
	outsider := s.connect(host.Options{})
	from := must(outsider.Register(outsider.URL()+"/rooms/x", nil)).Address()
	batch := roomwire.Batch{Seq: 1, View: 1 << 52, Body: roomwire.AppendMessage(nil, message.Text, []byte("forged"))}
	packet := (&roomwire.Packet{Sender: 1, Batches: []roomwire.Batch{batch}}).Encode()
	feed := append(roomwire.StartFeed(1, 0), roomwire.Event{Type: roomwire.Present, Number: 1, ID: from}.Record()...)
	for _, test := range []struct {
		to     string
		value  any
		status uint64
	}{
		{a.Self().ID, feed, 410},
		{a.Self().ID, packet, 410},
		{a.Self().ID, "text", 410},
		{service, packet, 410},
		{service, packet[:len(packet)-1], 400},
		{service, roomwire.Request{Do: roomwire.Join, Room: roomName, Address: b.client.Address()}, 410},
		{service, roomwire.Request{Do: roomwire.Join, Address: outsider.Address()}, 400},
		{service, roomwire.Request{Do: roomwire.Leave, ID: b.Self().ID}, 410},
		{service, roomwire.Request{Do: "dance"}, 400},
	} {
		_, err := outsider.Ask(s.ctx, host.Draft{From: from, To: test.to, Value: test.value})
		if e, ok := errors.AsType[*host.Error](err); !ok || e.Answer == nil || e.Answer.Code != test.status {
			t.Errorf("%v to %s: got %v, want status %d", test.value, test.to, err, test.status)
		}
	}
	b.say("genuine")
	a.expect("b: genuine")
}

func TestInvalidArguments(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, "")
	a, b, _ := s.trio(0)
	for _, name := range []string{"", "a\nb", "\xff", strings.Repeat("x", 201)} {
		wantError(t, a.client.tryJoin(name), host.BadAddress, "bad-name")
	}
	_, err := a.client.Join(s.ctx, "x", host.JoinOptions{DirectLimit: new(65)})
	wantError(t, err, host.BadOption, "")
	wantError(t, a.Broadcast(s.ctx, make([]byte, roomwire.MaxMessage+1)), host.TooBig, "")
	wantError(t, a.Broadcast(s.ctx, json.RawMessage("{")), host.UnsupportedPayload, "")
	wantError(t, a.Broadcast(s.ctx, host.Latest{Value: 1}), host.BadOption, "")
	wantError(t, a.Send(s.ctx, a.Self().ID, 1), host.NotFound, "")
	wantError(t, a.SetState(s.ctx, strings.Repeat("<", roomwire.MaxState-1)), host.TooBig, "")
	wantError(t, a.SetState(s.ctx, []byte{1}), host.UnsupportedPayload, "")

	a.say(strings.Repeat("x", roomwire.MaxMessage), "")
	b.expect("a: xxxxxxxx", "a: ")
	largest := strings.Repeat("<", roomwire.MaxState-2)
	check(t, a.SetState(s.ctx, largest))
	b.expect("state " + largest)
}

func TestNodeLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, "limits: {perConnection: {subscriptions: 1, messagesPerSecond: 100}}")
		a, b, _ := s.trio(0)
		wantError(t, a.client.tryJoin("second"), host.Refused, "subscription-limit")
		for n := range 150 { // over the rate, messages are delayed and not lost
			a.say(n)
			b.expect(fmt.Sprint("a: ", n))
		}
		check(t, b.Leave(s.ctx))
		check(t, b.client.tryJoin("second"))

		c := startBubbleSite(t, "limits: {memory: 4MiB}").connect(host.Options{})
		var err error
		for n := 0; err == nil && n < 1000; n++ {
			err = c.tryJoin(fmt.Sprint(n))
		}
		wantError(t, err, host.Refused, "memory-limit")
	})
}
