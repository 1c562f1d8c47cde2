package host_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
)

func TestARoomOutlastsOneRefusedTokenAndClosesAfterTwo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := serveInBubble(t, withLogins), host.TestContext(t)
		var invalid atomic.Int32 // so many of the next tokens
		r, router := n.ConnectRouted(host.Options{TokenFunc: func(context.Context) (string, error) {
			if invalid.Add(-1) >= 0 {
				return token(t, "eve", -time.Hour), nil
			}
			return token(t, "eve", time.Hour), nil
		}})
		room, err := r.Join(ctx, "lobby", host.JoinOptions{})
		host.Check(t, err)

		invalid.Store(1)
		router.Cut()
		host.AwaitOffline(r)
		host.Check(t, room.SetState(ctx, "still here"))

		invalid.Store(1000)
		router.Cut()
		host.AwaitOffline(r)
		err = room.SetState(ctx, "gone")
		if !errors.Is(err, &host.Error{Code: host.Unauthorized, Reason: "token-refused"}) {
			t.Errorf("SetState: %v", err)
		}
		if err := room.Broadcast(ctx, "unheard"); !errors.Is(err, &host.Error{Code: host.Unauthorized}) {
			t.Errorf("Broadcast: %v", err)
		}
	})
}

func TestARoomOutlastsATokenFuncThatReturnsErrorPages(t *testing.T) {
	pages := []string{"<html>502 Bad Gateway</html>", `{"error":"down"}`, "Unavailable", "", strings.Repeat("x", 1<<21)}
	synctest.Test(t, func(t *testing.T) {
		n := serveInBubble(t, withLogins)
		for _, page := range pages {
			var left atomic.Int32
			r, router := n.ConnectRouted(host.Options{TokenFunc: func(context.Context) (string, error) {
				if left.Add(-1) >= 0 {
					return page, nil
				}
				return token(t, "eve", time.Hour), nil
			}})
			room, err := r.Join(t.Context(), "lobby", host.JoinOptions{})
			host.Check(t, err)
			left.Store(4)
			router.Cut()
			host.AwaitOffline(r)
			if err := room.SetState(t.Context(), "still here"); err != nil || left.Load() >= 0 {
				t.Errorf("after %.20q, with %d left: %v", page, left.Load(), err)
			}
		}
	})
}

func TestEachRefusalNamesItsCause(t *testing.T) {
	const closed = `{"message": {"rules": [{"decision": false}]}}`
	synctest.Test(t, func(t *testing.T) {
		n := serveInBubble(t, `auth: {jwt: {secret: "`+secret+`"}, messaging: [{to: {user: backend}}]}`)
		login := func(user, policy string) *host.Runtime {
			r := n.Connect(host.Options{Token: token(t, user, time.Hour), Policy: policy, Listener: func(*host.Message) {}})
			host.Check(t, r.Ready(t.Context()))
			return r
		}
		ann, bob, backend := login("ann", ""), login("bob", ""), login("backend", closed)
		for range 2 {
			for sent, want := range map[*host.Sent][2]string{
				ann.Post(host.Draft{To: "hyperty://example.org/bob"}): {"other-domain", "example.org"},
				ann.Post(host.Draft{To: bob.Address()}):               {"messaging-rules", "auth.messaging"},
				ann.Post(host.Draft{To: backend.Address()}):           {"policy", "the receiver's policy"},
				backend.Post(host.Draft{To: ann.Address()}):           {"policy", "this runtime's policy"},
			} {
				_, err := sent.Result()
				if !errors.Is(err, &host.Error{Code: host.Refused, Reason: want[0]}) || !strings.Contains(err.Error(), want[1]) {
					t.Errorf("got %v, want %q", err, want)
				}
			}
		}
		_, err := ann.SendStream(t.Context(), bob.Address(), strings.NewReader("file"), host.StreamOptions{})
		if !errors.Is(err, &host.Error{Code: host.Refused, Reason: "messaging-rules"}) {
			t.Errorf("SendStream: %v", err)
		}
	})
}
