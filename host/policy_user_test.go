package host_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
)

const onlyAlice = `{"message":{"rules":[
	{"condition":["not",{"attribute":"user","operator":"equals","params":"alice"}],"decision":false}]}}`

func TestPolicyJudgesTheUserOnEveryPath(t *testing.T) {
	url, ctx := serve(t, withLogins), host.TestContext(t)
	login := func(user string) *host.Runtime {
		r := connect(t, url, host.Options{Token: token(t, user, time.Hour), Listener: func(m *host.Message) {
			m.Reply(string(m.Path))
		}})
		host.Check(t, r.Ready(ctx))
		return r
	}
	alice, bob, eve := login("alice"), login("bob"), login("eve")
	for _, sender := range []*host.Runtime{alice, eve} {
		for path := ""; path != "direct"; {
			reply, err := sender.Request(ctx, bob.Address(), "")
			host.Check(t, err)
			path = reply.Text()
		}
	}
	host.Check(t, bob.SetPolicy(ctx, onlyAlice))
	for _, path := range []string{"never", "only"} {
		rules := `{"path":{"rules":[{"decision":"` + path + `"}]}}`
		host.Check(t, errors.Join(alice.SetPolicy(ctx, rules), eve.SetPolicy(ctx, rules)))
		for _, size := range []int{1, 200_000} {
			reply, err := alice.Request(ctx, bob.Address(), make([]byte, size))
			if err != nil || (reply.Text() == "direct") != (path == "only") {
				t.Fatalf("alice with path %s: %v, %v", path, reply, err)
			}
			host.WantError(t, eve.Send(ctx, bob.Address(), make([]byte, size)), host.Refused)
		}
	}

	// Publications travel as plain JSON. A message that is to follow one must take the relay too.
	relayOnly := `{"path":{"rules":[{"decision":"never"}]}}`
	host.Check(t, errors.Join(alice.SetPolicy(ctx, ""), eve.SetPolicy(ctx, relayOnly)))
	for _, sender := range []*host.Runtime{eve, alice} {
		changes, err := bob.Register(strings.Replace(sender.Address(), "hyperty:", "comm:", 1)+"/changes", nil)
		host.Check(t, err)
		host.Check(t, changes.Ready(ctx))
		host.Check(t, sender.Send(ctx, changes.Address(), "refused unless from alice"))
		if sender == eve {
			host.WantError(t, eve.Send(ctx, bob.Address(), "follows the publication"), host.Refused)
			host.Check(t, bob.SetPolicy(ctx, ""))
			host.Check(t, eve.Send(ctx, changes.Address(), "allowed"))
		}
		m, err := changes.Receive(ctx)
		if err != nil || (m.Text() == "allowed") != (sender == eve) {
			t.Errorf("got %v, %v", m, err)
		}
		host.Check(t, bob.SetPolicy(ctx, onlyAlice))
	}
}
