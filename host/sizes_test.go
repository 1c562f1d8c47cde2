package host

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// joined makes two runtimes at a node, and sends until messages go by the path wanted.
func joined(t *testing.T, ctx context.Context, o Options, path Path) (alice, bob *Runtime) {
	t.Helper()
	n := startNode(t)
	o.NoDirect = path == Relay
	o.Name = "alice"
	alice = n.connect(t, o)
	o.Name = "bob"
	bob = n.connect(t, o)
	if err := errors.Join(alice.Registered(ctx), bob.Registered(ctx)); err != nil {
		t.Fatal(err)
	}
	for {
		sent := alice.Post(Draft{To: bob.Address(), Value: "which way?"})
		if m, err := bob.Receive(ctx); err != nil || m.Text() != "which way?" {
			t.Fatal(m, err)
		}
		r, err := sent.Wait(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if r.Path == path {
			return alice, bob
		}
	}
}

// paths runs a test on the relay and on a peer connection.
func paths(t *testing.T, test func(t *testing.T, o Options, path Path)) {
	for _, path := range []Path{Relay, Direct} {
		t.Run(string(path), func(t *testing.T) { test(t, Options{}, path) })
	}
}

func detectsRaces() bool {
	build, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// TestMessagesOfAllSizesArriveUnchanged sends bytes of all sizes, which arrive as they left, and text that is longer in bytes than in characters.
func TestMessagesOfAllSizesArriveUnchanged(t *testing.T) {
	tier.Integration(t)
	paths(t, func(t *testing.T, o Options, path Path) {
		ctx := testContext(t)
		if path == Direct {
			// Otherwise a late acknowledgement lets the relay carry a copy, and the receipt may name either path.
			o.Policy = `{"path":{"rules":[{"decision":"only"}]},"peer":{"rules":[{"decision":true}]}}`
		}
		alice, bob := joined(t, ctx, o, path)
		random := rand.NewChaCha8([32]byte{1})
		largest := 16 << 20
		if detectsRaces() { // that makes a data channel too slow
			largest = 2 << 20
		}
		for _, size := range []int{0, 1, 15_997, 15_998, 15_999, 16_000, 65_536, 190_000, 262_145, 1 << 20, largest} {
			value := make([]byte, size)
			random.Read(value)
			sent := alice.Post(Draft{To: bob.Address(), Value: value})
			m, err := bob.Receive(ctx)
			if err != nil {
				t.Fatalf("%d bytes: %v", size, err)
			}
			if !m.IsBytes() || !bytes.Equal(m.Bytes(), value) {
				t.Fatalf("%d bytes came as %d others", size, len(m.Bytes()))
			}
			if r, err := sent.Wait(ctx); err != nil || r.Path != path {
				t.Errorf("%d bytes: %+v %v", size, r, err)
			}
		}
		text := strings.Repeat("größer: 日本語 ", 10_000)
		sent := alice.Post(Draft{To: bob.Address(), Value: map[string]string{"text": text}})
		m, err := bob.Receive(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if v, ok := m.Value().(map[string]any); !ok || v["text"] != text {
			t.Error("a long text is not what it was")
		}
		if _, err := sent.Wait(ctx); err != nil {
			t.Error(err)
		}
		var e *Error
		if _, err := alice.Post(Draft{To: bob.Address(), Value: make([]byte, 16<<20+33)}).Wait(ctx); !errors.As(err, &e) || e.Code != TooBig || e.Maybe {
			t.Errorf("more than 16 MiB: %v", err)
		}
	})
}

// TestLaneBesideAFile checks that chat messages overtake a 16 MiB file in another lane. TestChatBesideAFile measures
// their latency in virtual time.
func TestLaneBesideAFile(t *testing.T) {
	tier.Integration(t)
	paths(t, func(t *testing.T, o Options, path Path) {
		ctx := t.Context()
		alice, bob := joined(t, ctx, o, path)
		const chats = 20
		// With the loop paused, the file cannot get a head start that depends on scheduling.
		resume := pauseLoop(alice)
		sent := []*Sent{alice.Post(Draft{To: bob.Address(), Value: make([]byte, 16<<20), Lane: "files", Deadline: time.Hour})}
		for n := range chats {
			sent = append(sent, alice.Post(Draft{To: bob.Address(), Value: n, Deadline: time.Hour}))
		}
		resume()
		for n := range sent {
			m, err := bob.Receive(ctx)
			if err != nil {
				t.Fatal(err)
			}
			if m.IsBytes() != (n == chats) || n < chats && m.Text() != fmt.Sprint(n) {
				t.Fatalf("message %d has %d bytes; want the chat in order, then the file", n, len(m.Bytes()))
			}
		}
		for _, s := range sent {
			if _, err := s.Wait(ctx); err != nil {
				t.Error(err)
			}
		}
		if _, err := alice.Post(Draft{To: bob.Address(), Value: 1, Lane: strings.Repeat("x", 65)}).Wait(ctx); !errors.Is(err, &Error{Code: BadOption}) {
			t.Errorf("a lane with a long name: %v", err)
		}
	})
}

// TestSlowReaderHoldsBack: a listener that takes one message each 10 ms, and a sender that does not wait. What is accepted arrives, in
// order, the rest is refused at once, and what waits at either end is bounded.
func TestSlowReaderHoldsBack(t *testing.T) {
	paths(t, func(t *testing.T, o Options, path Path) {
		ctx := testContext(t)
		alice, bob := joined(t, ctx, o, path)
		value := strings.Repeat("x", 5000)
		var accepted []int
		var sent []*Sent
		for n := range 6000 {
			sent = append(sent, alice.Post(Draft{To: bob.Address(), Value: fmt.Sprint(n, value), Deadline: 3 * limit}))
		}
		// More than the queue and the windows hold. Which ones are refused depends on when the queue drains into the
		// window. The core answers this question after it has judged them all.
		if _, err := alice.Stats(ctx); err != nil {
			t.Fatal(err)
		}
		var e *Error
		for n, s := range sent {
			select {
			case <-s.Done():
				if _, err := s.Result(); !errors.As(err, &e) || e.Code != TooMany || e.Maybe {
					t.Fatalf("number %d: %v", n, err)
				}
			default:
				accepted = append(accepted, n)
			}
		}
		if len(accepted) < 500 || len(accepted) > 2000 {
			t.Errorf("%d were accepted; the queue has 4 MiB, and a window is 1 MiB", len(accepted))
		}
		pace := time.NewTicker(time.Millisecond)
		defer pace.Stop()
		for i, n := range accepted {
			if i < 100 {
				<-pace.C
			}
			m, err := bob.Receive(ctx)
			if err != nil {
				t.Fatalf("after %d of %d: %v", i, len(accepted), err)
			}
			if m.Text() != fmt.Sprint(n, value) {
				t.Fatalf("%.10s came, and %d was next", m.Text(), n)
			}
		}
		for _, n := range accepted {
			if r, err := sent[n].Wait(ctx); err != nil || !r.Delivered {
				t.Fatalf("number %d: %v", n, err)
			}
		}
	})
}
