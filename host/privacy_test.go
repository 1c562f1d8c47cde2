package host

import (
	"io"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/runtime/message"
)

func awaitRefusal(t *testing.T, seen *testbed.Buffer) {
	t.Helper()
	testbed.Eventually(t, "the refusal", func() bool { return strings.Contains(seen.String(), `"kind":"refuse"`) })
}

func TestAStrangerLearnsNoIPAddress(t *testing.T) {
	stream := func(t *testing.T, ann, bob *Runtime) {
		_, err := bob.SendStream(testContext(t), ann.Address(), strings.NewReader("x"), StreamOptions{})
		if err == nil {
			t.Error("the stream arrived")
		}
	}
	for name, approach := range map[string]func(t *testing.T, ann, bob *Runtime){
		"no listener":       func(_ *testing.T, ann, bob *Runtime) { bob.Post(Draft{To: ann.Address(), Value: "hi"}) },
		"no stream handler": stream,
		"a declined stream": func(t *testing.T, ann, bob *Runtime) {
			ann.HandleStreams(func(*IncomingStream) error { return io.ErrClosedPipe })
			stream(t, ann, bob)
		},
		"a refused explanation": func(t *testing.T, ann, bob *Runtime) {
			_, err := bob.Request(testContext(t), ann.URL()+"/"+explainEndpoint, "{}")
			wantError(t, err, Refused)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := startNode(t)
			tapped, seen := n.tapped(t, nil)
			ann, bob := n.connect(t, Options{Key: someKey(t)}), tapped.connect(t, Options{})
			check(t, ann.Ready(testContext(t)))
			approach(t, ann, bob)
			awaitRefusal(t, seen)
			if signals := strings.Count(seen.String(), `"from":"`+ann.URL()+`/p2p"`); signals != 1 {
				t.Errorf("Ann sent %d signals", signals)
			}
		})
	}
}

func TestAStreamThatIsAcceptedLateGoesDirect(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	tapped, seen := n.tapped(t, nil)
	ann, bob := n.connect(t, Options{}), tapped.connect(t, Options{})
	check(t, ann.Ready(testContext(t)))
	refused := make(chan struct{})
	ann.HandleStreams(func(s *IncomingStream) error {
		<-refused
		_, err := io.Copy(io.Discard, s)
		return err
	})
	ctx := testContext(t)
	go bob.SendStream(ctx, ann.Address(), strings.NewReader("x"), StreamOptions{})
	awaitRefusal(t, seen)
	close(refused)
	testbed.Eventually(t, "a direct path", func() bool {
		explanation, err := bob.Explain(ctx, ann.Address())
		return err == nil && explanation.Path == Direct
	})
}

// A client without sessions looks like a node's lie about a runtime that has them.
func TestAnAddressOfAKeyGetsPlainJSONOnlyAsAReply(t *testing.T) {
	ctx, n := testContext(t), startNode(t)
	plain, alice := startOlder(t, n, bobsAt), n.ready(t, Options{Listener: echoing})
	for _, to := range []string{plain.runtime, strings.Replace(plain.runtime, "runtime:", "hyperty:", 1)} {
		wantError(t, alice.Send(ctx, to, marked), NotEncrypted)
	}
	plain.send(message.Envelope{
		ID: 2, Type: message.Event, From: plain.runtime, To: alice.Address(), Body: []byte(`{"value":"echo"}`),
	})
	expect := func(want string) {
		t.Helper()
		if got := string(plain.next().Body); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	expect("echo")
	check(t, alice.Send(ctx, bobsAt, "by name"))
	expect("by name")
}
