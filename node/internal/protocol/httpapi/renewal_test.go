package httpapi_test

import (
	"context"
	"errors"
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

func TestAnAppendFromOutsideCannotLockOutMembersWithASecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{Settings: withLogins()})
		ann := s.connect(host.Options{Token: token("ann", allRights)})
		eve := s.connect(host.Options{Token: token("eve", destinations.Right{Pattern: "rooms.#", Append: true})})
		room := must(ann.Join(t.Context(), "private", host.JoinOptions{Secret: "a secret of some length"}))
		for range 2 { // without a log, and with one
			refusal, _ := errors.AsType[*host.Error](eve.Append(t.Context(), "private", "hello"))
			equal(t, refusal.Reason, "wrong-secret")
			if log, err := room.OpenLog(t.Context(), host.RoomLogOptions{}); err == nil {
				must(0, log.Append(t.Context(), "first"))
			}
		}
	})
}
