package host

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const denyAlice = `{"message":{"rules":[{"condition":{"attribute":"source","operator":"like","params":"*/alice"},"decision":false}]}}`

func TestPolicy(t *testing.T) {
	machines(t, func(t *testing.T, o Options) {
		alice, bob := two(t, o)
		ctx := testContext(t)
		send := func(what string, from, to *Runtime, want Code) {
			t.Helper()
			to.Listen(func(*Message) {})
			if err := from.Send(ctx, to.Address(), what); code(err) != want {
				t.Errorf("%s: %v, not %q", what, err, want)
			}
		}
		send("without rules", alice, bob, "")
		if err := bob.SetPolicy(ctx, denyAlice); err != nil {
			t.Fatal(err)
		}
		send("denied by its receiver", alice, bob, Refused)
		send("of somebody else", bob, alice, "")
		err := bob.SetPolicy(ctx, `{"message":{"rules":[{}]}}`)
		if code(err) != BadOption || !strings.Contains(err.Error(), "message.rules[0].decision: missing") {
			t.Errorf("rules that can not be read: %v", err)
		}
		send("denied as before", alice, bob, Refused)
		if err := errors.Join(bob.SetPolicy(ctx, ""), alice.SetPolicy(ctx, denyAlice)); err != nil {
			t.Fatal(err)
		}
		send("denied by its sender", alice, bob, Refused)
		if err := alice.SetPolicy(ctx, ""); err != nil {
			t.Fatal(err)
		}
		send("without rules again", alice, bob, "")
	})
}

const askForAll = `{"message":{"rules":[{"decision":"ask"}]},"path":{"rules":[{"decision":"ask"}]}}`

// TestTheApplicationDecides: each pair of addresses is asked about once.
func TestTheApplicationDecides(t *testing.T) {
	machines(t, func(t *testing.T, o Options) {
		asked := make(chan Question, 16)
		o.Decide = func(q Question) string {
			asked <- q
			if strings.HasSuffix(q.To, "/secret") {
				return No
			}
			return Yes
		}
		alice, bob := two(t, o)
		ctx := testContext(t)
		if err := alice.SetPolicy(ctx, askForAll); err != nil {
			t.Fatal(err)
		}
		bob.Listen(func(*Message) {})
		for range 3 {
			if err := alice.Send(ctx, bob.Address(), 1); err != nil {
				t.Fatal(err)
			}
		}
		if err := alice.Send(ctx, "hyperty://a.example/secret", 1); code(err) != Refused {
			t.Errorf("the application said no: %v", err)
		}
		for _, want := range []Question{
			{"message", alice.Address(), bob.Address(), ""}, {"path", alice.Address(), bob.Address(), bob.URL()},
			{"message", alice.Address(), "hyperty://a.example/secret", ""},
		} {
			if got := <-asked; got != want {
				t.Errorf("asked %+v, not %+v", got, want)
			}
		}
		if len(asked) > 0 {
			t.Errorf("asked again: %+v", <-asked)
		}
	})
}

func TestBadPolicyMakesNoRuntime(t *testing.T) {
	n := startNode(t)
	if _, err := Connect(testContext(t), n.url, Options{Policy: "{"}); code(err) != BadOption {
		t.Errorf("%v", err)
	}
}

// It is 03:00 where bob is, whatever time it is elsewhere.
func TestRulesSeeLocalTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		zone := time.FixedZone("bob's", 3*60*60) // a bubble starts at midnight UTC
		n := startMemoryNode(t)
		alice := n.connect(t, Options{Name: "alice"})
		bob := n.connect(t, Options{
			Name: "bob", Listener: func(*Message) {}, Clock: func() time.Time { return time.Now().In(zone) },
			Policy: `{"message":{"rules":[
				{"condition":{"attribute":"time","operator":"between","params":["02:00","04:00"]},"decision":false}]}}`,
		})
		if err := alice.Send(testContext(t), bob.Address(), "are you awake?"); code(err) != Refused {
			t.Errorf("%v", err)
		}
		time.Sleep(time.Hour + time.Minute)
		check(t, alice.Send(testContext(t), bob.Address(), "and now?"))
	})
}

// sentTwice reports whether a runtime repeated anything, as it does by the relay when a channel answers late.
func sentTwice(t *testing.T, r *Runtime) bool {
	stats, err := r.Stats(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(stats.Sessions, func(s SessionStats) bool { return s.Resent > 0 })
}

// With wait the first message takes the peer connection, and the Message Node if there will be none.
func TestWaitForThePeerConnection(t *testing.T) {
	machines(t, func(t *testing.T, o Options) {
		n := startNode(t)
		o.Loopback, o.Policy = true, `{"path":{"rules":[{"decision":"wait"}]}}`
		alice := n.connect(t, o)
		o.Policy = `{"peer":{"rules":[{"decision":true}]}}` // or the first message would have to be accepted
		for _, without := range []bool{false, true} {
			o.NoDirect = without
			bob := n.connect(t, o)
			want := Direct
			if without {
				want = Relay
			}
			for i := range 3 {
				sent := alice.Post(Draft{To: bob.Address(), Value: i})
				m, err := bob.Receive(testContext(t))
				if err != nil {
					t.Fatal(err)
				}
				if m.Path != want && !sentTwice(t, alice) || m.Value() != float64(i) {
					t.Errorf("message %d came as %v by %s, not by %s", i, m.Value(), m.Path, want)
				}
				if _, err := sent.Wait(testContext(t)); err != nil {
					t.Error(err)
				}
			}
		}
	})
}
