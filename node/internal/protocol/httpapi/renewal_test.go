package httpapi_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

func TestARenewalKeepsOnlyTheClientsThatGetANewToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{Settings: withLogins()})
		var muted atomic.Bool
		willing := s.with("").connect(host.Options{TokenFunc: func(context.Context) (string, error) {
			if muted.Load() {
				return token("ann", destinations.Right{Pattern: "rooms.#", Observe: true}), nil
			}
			return token("ann", allRights), nil
		}})
		room := must(willing.Join(t.Context(), "class", host.JoinOptions{}))
		old := token("ann", allRights)
		stubborn := s.with("").connect(host.Options{TokenFunc: func(context.Context) (string, error) { return old, nil }})
		stubbornRoom := must(stubborn.Join(t.Context(), "class", host.JoinOptions{}))

		muted.Store(true)
		s.call("POST users/ann/renew", "").is(403, "$users.ann")
		s.admin().call("POST users/ann/renew", "").is(200, `"renewed":1`, `"closed":1`)
		s.with(old).call("GET users", "").is(401)
		equal(t, room.Self().ReadOnly, true)
		time.Sleep(time.Minute)
		equal(t, room.Err(), nil)
		equal(t, len(room.Others()), 0)
		equal(t, stubbornRoom.Err() != nil, true)
	})
}

func TestARenewalNeedsATimeOfIssue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{Settings: withLogins()})
		claims := jwt.MapClaims{"sub": "ann", "exp": time.Now().Add(time.Hour).Unix()}
		undated := must(jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret)))
		s.connect(host.Options{Token: undated})
		s.admin().call("POST users/ann/renew", "").is(400, "iat")
		s.with(undated).call("GET users", "").is(200)
	})
}

func TestARenewalKeepsTheSessionOfAClientThatIsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{Settings: withLogins()})
		var down atomic.Bool
		me := s.with("").connect(host.Options{TokenFunc: func(context.Context) (string, error) {
			if down.Load() {
				return "", context.DeadlineExceeded
			}
			return token("ann", allRights), nil
		}})
		must(0, me.Ready(t.Context()))
		events := me.Events(t.Context())
		down.Store(true)
		s.admin().call("POST users/ann/renew", "").is(200, `"renewed":0`, `"closed":1`)
		down.Store(false)
		wasClosed := false
		for event := range events {
			e, _ := event.(host.NodeChanged)
			wasClosed = wasClosed || e.Status == "disconnected"
			if wasClosed && e.Status == "live" {
				equal(t, e.Resumed, true)
				return
			}
		}
	})
}
