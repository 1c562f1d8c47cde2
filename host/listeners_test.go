package host

import (
	"slices"
	"strings"
	"testing"
)

// TestListenersBelowAnAddress: one entry makes an entity known with all its parts, and a wildcard takes what no other listener of them does.
func TestListenersBelowAnAddress(t *testing.T) {
	machinesInBubble(t, func(t *testing.T, o Options) {
		alice, bob := startMemoryNode(t).two(t, o)
		ctx := testContext(t)
		heard := make(chan string, 16)
		at := func(name string) *Endpoint {
			e, err := bob.Register(name, func(m *Message) {
				heard <- name + " " + strings.TrimPrefix(m.To, "hyperty://a.example/")
				if m.WantsReply() {
					m.Reply(m.To)
				}
			})
			if err != nil {
				t.Fatal(err)
			}
			return e
		}
		all, part, deep := at("files/*"), at("files/new"), at("files/old/*")
		for _, e := range []*Endpoint{all, part, deep} {
			if err := e.Registered(ctx); err != nil {
				t.Fatalf("%s: %v", e.Address(), err)
			}
		}
		for to, want := range map[string]string{
			"files/a/b/c": "files/*", "files/new": "files/new", "files/new/1": "files/*", "files/old/1": "files/old/*", "files/old": "files/*", "files/*": "files/*",
		} {
			answer, err := alice.Request(ctx, "hyperty://a.example/"+to, 1)
			if err != nil || answer.Text() != answer.From {
				t.Fatalf("%s: %v %v", to, answer, err)
			}
			if got := <-heard; got != want+" "+to {
				t.Errorf("what came to %s was heard at %s", to, got)
			}
		}
		if err := bob.Send(ctx, "hyperty://a.example/files/x", 1); err != nil { // within the same runtime
			t.Error(err)
		} else if got := <-heard; got != "files/* files/x" {
			t.Error(got)
		}
		failsAfter(t, 0, NoListener, alice, "hyperty://a.example/files") // above the wildcard
		all.Close()
		part.Close()
		if err := alice.Send(ctx, "hyperty://a.example/files/old/2", 1); err != nil {
			t.Errorf("the others left: %v", err)
		}
		everything, err := bob.Register("*", nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := everything.Registered(ctx); code(err) != UnsupportedAddress {
			t.Errorf("a whole domain: %v", err)
		}
	})
}

// TestProvisionalAnswers: whoever asked hears of each, and of the last one at the end.
func TestProvisionalAnswers(t *testing.T) {
	machines(t, func(t *testing.T, o Options) {
		alice, bob := two(t, o)
		bob.Listen(func(m *Message) {
			for i := range 4 {
				m.ReplyCode(100+uint64(i), i)
			}
			m.Reply("done")
		})
		var steps []uint64
		answer, err := alice.Ask(testContext(t), Draft{To: bob.Address(), Value: 1, Progress: func(m *Message) { steps = append(steps, m.Code) }})
		if err != nil || answer.Text() != "done" || !slices.Equal(steps, []uint64{100, 101, 102, 103}) {
			t.Errorf("%v %v after %v", answer, err, steps)
		}
	})
}
