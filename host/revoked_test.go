package host_test

import (
	"context"
	"errors"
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
				return "invalid", nil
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
