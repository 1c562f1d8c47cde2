package host

import (
	"testing"

	"github.com/hyroute/hyroute/identity"
)

// TestOwnerIsToldHowMessagesWent, and nobody else is.
func TestOwnerIsToldHowMessagesWent(t *testing.T) {
	machines(t, func(t *testing.T, o Options) {
		n := startNode(t)
		ctx := testContext(t)
		key, err := identity.New()
		if err != nil {
			t.Fatal(err)
		}
		o.Name = "bob"
		bob := n.connect(t, o)
		bob.Listen(func(*Message) {})
		o.Name, o.Key = "alice", key
		alice := n.connect(t, o)
		if err := alice.Send(ctx, bob.Address(), 1); err != nil {
			t.Fatal(err)
		}
		x, err := bob.ExplainFor(ctx, key, bob.Address())
		if err != nil || x.By != "session" || x.Peer != bob.URL() || len(x.Earlier) == 0 || x.Earlier[0].From != alice.Address() || len(x.Earlier[0].Steps) == 0 {
			t.Errorf("%+v %v", x, err)
		}
		for name, q := range map[string]any{
			"no question":               "bob",
			"no signature":              explainRequest{To: bob.Address()},
			"of another question":       explainRequest{bob.Address(), key.SignQuestion(bob.own.at(), alice.Address())},
			"of somebody else's":        explainRequest{bob.Address(), key.SignQuestion(alice.own.at(), bob.Address())},
			"with a key that is not it": explainRequest{bob.Address(), bob.options.Key.SignQuestion(bob.own.at(), bob.Address())},
		} {
			if _, err := bob.Request(ctx, alice.URL()+"/explain", q); code(err) != Refused {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
