package host_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/host"
)

func TestAStoreWaitsForItsUser(t *testing.T) {
	for claim, config := range map[string]string{
		"sub":        withLogins,
		"user.email": `auth: {jwt: {secret: "` + secret + `", claims: {user: user.email}}}`,
	} {
		tokenOf := func(user string) string {
			claims := jwt.MapClaims{"sub": user, "exp": time.Now().Add(time.Hour).Unix()}
			if claim != "sub" {
				claims["sub"], claims["user"] = "the same for all", map[string]string{"email": user}
			}
			text, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
			host.Check(t, err)
			return text
		}
		url, ctx, dir := serve(t, config), host.TestContext(t), t.TempDir()
		alice := connect(t, url, host.Options{Store: dir, Token: tokenOf("alice")})
		host.Check(t, alice.Ready(ctx))
		<-alice.Post(host.Draft{To: "hyperty://localhost/bob", Value: "pending"}).Stored()
		host.Check(t, alice.Close())

		zoe := func(context.Context) (string, error) { return tokenOf("zoe"), nil }
		for _, o := range []host.Options{{Token: tokenOf("zoe")}, {TokenFunc: zoe}, {}} {
			o.Store = dir
			_, err := host.Connect(ctx, url, o)
			host.WantError(t, err, host.NotStored, `belongs to the user "alice"`)
		}
		bob := connect(t, url, host.Options{Name: "bob", Token: tokenOf("bob")})
		alice = connect(t, url, host.Options{Store: dir, Token: tokenOf("alice")})
		if m, err := bob.Receive(ctx); err != nil || m.Text() != "pending" || m.User != "alice" {
			t.Errorf("%s: got %v, %v", claim, m, err)
		}
		host.Check(t, errors.Join(alice.Close(), os.Remove(filepath.Join(dir, "state"))))
		host.Check(t, connect(t, url, host.Options{Store: dir, TokenFunc: zoe}).Ready(ctx))
	}
}

func TestPendingMessagesOutlastTheTokensOfAnotherUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, ctx := serveInBubble(t, withLogins), t.Context()
		var user atomic.Value
		user.Store("alice")
		source := func(context.Context) (string, error) { return token(t, user.Load().(string), time.Hour), nil }
		bob := node.Connect(host.Options{Name: "bob", Token: token(t, "bob", time.Hour)})
		page, router := node.ConnectRouted(host.Options{TokenFunc: source})
		user.Store("zoe")
		router.Cut()
		synctest.Wait()
		page.Post(host.Draft{To: bob.Address(), Value: "pending", Deadline: time.Hour})
		time.Sleep(time.Minute)
		host.WantError(t, page.Ready(ctx), host.Unauthorized, "another user")
		user.Store("alice")
		if m, err := bob.Receive(host.TestContext(t)); err != nil || m.User != "alice" {
			t.Errorf("got %v, %v", m, err)
		}
	})
}
