package host_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
)

const (
	secret     = "a secret for tests, 32 bytes or longer"
	withLogins = `auth: {anonymous: false, jwt: {secret: "` + secret + `"}}`
)

func token(t *testing.T, user string, lifetime time.Duration) string {
	rights := []destinations.Right{{Pattern: "#", Send: true, Consume: true, CreateAddress: true}}
	text, err := auth.Token{User: user, Expires: time.Now().Add(lifetime), Rights: rights}.Sign([]byte(secret))
	if err != nil {
		t.Error(err)
	}
	return text
}

func TestReceiversSeeTheUser(t *testing.T) {
	url, ctx := serve(t, withLogins), host.TestContext(t)
	whoami := func(m *host.Message) { m.Reply(m.User + " " + string(m.Path)) }
	alice := connect(t, url, host.Options{Name: "alice", Token: token(t, "alice", time.Hour), Listener: whoami})
	bob := connect(t, url, host.Options{Name: "bob", Token: token(t, "bob", time.Hour), Listener: whoami})
	host.Check(t, errors.Join(alice.Ready(ctx), bob.Ready(ctx)))
	for direct := false; !direct; {
		reply, err := alice.Request(ctx, bob.Address(), make([]byte, 70_000))
		host.Check(t, err)
		if reply.User != "bob" || reply.Text() != "alice relay" && reply.Text() != "alice direct" {
			t.Fatalf("%q from %q by %s", reply.Text(), reply.User, reply.Path)
		}
		direct = reply.Path == host.Direct && reply.Text() == "alice direct"
	}
	if reply, err := alice.Request(ctx, alice.Address(), ""); err != nil || reply.Text() != "alice local" {
		t.Errorf("%v, %v", reply, err)
	}

	changes, err := bob.Register("comm://localhost/board/changes", nil)
	host.Check(t, err)
	host.Check(t, changes.Ready(ctx))
	host.Check(t, alice.Send(ctx, changes.Address(), "news"))
	if m, err := changes.Receive(ctx); err != nil || m.User != "alice" {
		t.Errorf("published: %v, %v", m, err)
	}
	_, got := consume(t, bob, nil)
	send(t, alice, "job")
	if user := host.Next(t, got).User; user != "alice" {
		t.Errorf("queued by %q", user)
	}
}

func TestRefusedLogins(t *testing.T) {
	url, ctx := serve(t, withLogins), host.TestContext(t)
	for _, bad := range []string{"", "nonsense", token(t, "alice", -time.Hour)} {
		r := connect(t, url, host.Options{Token: bad})
		host.WantError(t, r.Ready(ctx), host.Unauthorized, url)
		host.WantError(t, r.Send(ctx, "hyperty://localhost/bob", 1), host.Unauthorized)
		host.WantError(t, r.Queue("jobs").Send(ctx, 1), host.Unauthorized)
		host.WantError(t, r.Append(ctx, "inbox", 1), host.Unauthorized)
	}
	err := connect(t, url, host.Options{Name: "bob", Token: token(t, "alice", time.Hour)}).Ready(ctx)
	if !errors.Is(err, &host.Error{Code: host.Refused, Reason: "name-forbidden"}) {
		t.Errorf("another user's name: %v", err)
	}
}

func TestAPendingAppendFailsWhenItsLoginHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alice, router := serveInBubble(t, withLogins).ConnectRouted(host.Options{Token: token(t, "alice", time.Minute)})
		host.Check(t, alice.Append(t.Context(), "inbox", 1))
		time.Sleep(time.Minute - time.Second)
		router.Forget()
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		host.WantError(t, alice.Append(ctx, "inbox", 2), host.Unauthorized)
	})
}

func TestReadyNamesTheCauseAtLoginLimits(t *testing.T) {
	url, ctx := serve(t, withLogins+"\nlimits: {failedLogins: 1, perUser: {connections: 1}}"), host.TestContext(t)
	for range 3 {
		r := connect(t, url, host.Options{Token: token(t, "alice", -time.Hour)})
		host.WantError(t, r.Ready(ctx), host.Unauthorized, "expired")
	}
	valid := host.Options{Token: token(t, "alice", time.Hour)}
	first := connect(t, url, valid)
	host.Check(t, first.Ready(ctx))
	second := connect(t, url, valid)
	host.WantError(t, second.Ready(ctx), host.TooMany, "perUser.connections")
	host.Check(t, first.Close())
	send(t, second, "admitted once there is room")
}

// The token source fails, returns an expired token, works, and then fails until the login has expired.
func TestTokenRefreshLosesNothing(t *testing.T) {
	t.Parallel()
	url, ctx := serve(t, withLogins), t.Context()
	var calls atomic.Int32
	var expired, recovered atomic.Bool
	alice := connect(t, url, host.Options{TokenFunc: func(context.Context) (string, error) {
		switch n := calls.Add(1); {
		case n == 2:
			return token(t, "alice", -time.Hour), nil
		case n == 3 || n == 4:
			return token(t, "alice", time.Second), nil
		case expired.Load():
			recovered.Store(true)
			return token(t, "alice", time.Hour), nil
		}
		return "", errors.New("the backend is down")
	}})
	go func() {
		for e := range alice.Events(ctx) {
			if c, ok := e.(host.NodeChanged); ok && c.Status == "disconnected" && calls.Load() >= 4 {
				expired.Store(true)
			}
		}
	}()
	got := make(chan *host.Message, 1)
	bob := connect(t, url, host.Options{Token: token(t, "bob", time.Hour), Listener: func(m *host.Message) { got <- m }})
	host.Check(t, bob.Ready(ctx))
	for n, after := 0, 0; after < 10; n++ {
		host.Check(t, alice.Send(ctx, bob.Address(), n))
		if m := host.Next(t, got); m.Text() != fmt.Sprint(n) || m.User != "alice" {
			t.Fatalf("message %d is %s, from %q by %s", n, m.Text(), m.User, m.Path)
		}
		if time.Sleep(5 * time.Millisecond); recovered.Load() {
			after++
		}
	}
}

func TestExpiredLoginEndsTheDirectPath(t *testing.T) {
	t.Parallel()
	url, ctx := serve(t, withLogins), host.TestContext(t)
	var revoked atomic.Bool
	alice := connect(t, url, host.Options{TokenFunc: func(context.Context) (string, error) {
		if revoked.Load() {
			return "", errors.New("logged out")
		}
		return token(t, "alice", time.Second), nil
	}})
	bob := connect(t, url, host.Options{Token: token(t, "bob", time.Hour), Listener: func(m *host.Message) {
		revoked.CompareAndSwap(false, m.Path == host.Direct)
	}})
	for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
		_, err := alice.Post(host.Draft{To: bob.Address(), Deadline: time.Second}).Result()
		if revoked.Load() && errors.Is(err, &host.Error{Code: host.Unauthorized}) {
			return
		}
	}
	t.Error("messages still arrive")
}

func TestTokenIsRefreshedAfterTwoThirdsOfItsLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		calls := make(chan time.Duration, 100)
		alice := serveInBubble(t, withLogins).Connect(host.Options{TokenFunc: func(context.Context) (string, error) {
			now := time.Since(start)
			calls <- now
			if now == 4*time.Minute {
				return "", errors.New("the backend is down")
			}
			return token(t, "alice", 3*time.Minute), nil
		}})
		// The retry comes after a third of the minute that is left.
		for _, want := range []time.Duration{0, 2 * time.Minute, 4 * time.Minute, 4*time.Minute + 20*time.Second} {
			time.Sleep(want - time.Since(start))
			if got := host.Next(t, calls); got != want {
				t.Fatalf("a token was fetched after %v, want %v", got, want)
			}
		}
		send(t, alice, "after the first token has expired")
	})
}
