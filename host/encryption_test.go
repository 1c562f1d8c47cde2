package host

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
	"github.com/hyroute/hyroute/stubs"
)

const (
	marked = "marked plaintext"
	bobsAt = "hyperty://" + testDomain + "/bob"
)

// tapped returns the same node behind a proxy that records all messages. edit, unless nil, rewrites the node's JSON.
func (n *testNode) tapped(t *testing.T, edit *strings.Replacer) (*testNode, *testbed.Buffer) {
	seen, protocols := &testbed.Buffer{}, []string{stubs.Subprotocol}
	pass := func(from, to *websocket.Conn, edit *strings.Replacer) {
		defer to.CloseNow()
		for from.SetReadLimit(-1); ; {
			kind, b, err := from.Read(context.Background())
			if edit != nil && kind == websocket.MessageText {
				b = []byte(edit.Replace(string(b)))
			}
			if seen.Write(b); err != nil || to.Write(context.Background(), kind, b) != nil {
				return
			}
		}
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		node, _, err := websocket.Dial(r.Context(), n.url, &websocket.DialOptions{Subprotocols: protocols})
		if err != nil {
			return
		}
		defer node.CloseNow()
		if client, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: protocols}); err == nil {
			go pass(node, client, edit)
			pass(client, node, nil)
		}
	}))
	t.Cleanup(proxy.Close)
	return &testNode{url: "ws" + strings.TrimPrefix(proxy.URL, "http")}, seen
}

func echoing(m *Message) { m.Reply(m.Raw()) }

func someKey(t *testing.T) *identity.Key {
	key, err := identity.New()
	check(t, err)
	return key
}

func TestEachPairOfEncryptionModes(t *testing.T) {
	modes := []Encryption{"", EncryptionPrefer, EncryptionRequire, EncryptionOff}
	strict := func(mode Encryption) bool { return mode == "" || mode == EncryptionRequire }
	for i := range 2 * len(modes) * len(modes) {
		mine, theirs, byName := modes[i%4], modes[i/4%4], i < 16
		t.Run(fmt.Sprintf("%s to %s, by name %v", mine, theirs, byName), func(t *testing.T) {
			t.Parallel()
			n, seen := startNode(t).tapped(t, nil)
			bob := n.ready(t, Options{Name: "bob", Encryption: theirs, Listener: echoing})
			alice := n.ready(t, Options{Encryption: mine})
			to := map[bool]string{true: bobsAt, false: bob.URL() + "/echo"}[byName]
			_, err := bob.Register(bob.URL()+"/echo", echoing)
			check(t, err)
			answer, err := alice.Request(testContext(t), to, strings.Repeat(marked, 10_000))
			encrypted := mine != EncryptionOff && theirs != EncryptionOff
			readable := strings.Contains(seen.String(), marked)
			if readable != (!encrypted && !strict(mine)) {
				t.Errorf("the node could read it: %v", readable)
			}
			if !encrypted && (strict(mine) || strict(theirs)) {
				wantError(t, err, NotEncrypted)
				if strict(mine) && err.(*Error).Maybe {
					t.Error("in doubt, though it never left")
				}
				return
			}
			if check(t, err); answer.Encrypted != encrypted || answer.Fingerprint() != bob.Fingerprint() {
				t.Errorf("encrypted %v, from %q", answer.Encrypted, answer.Fingerprint())
			}
			if byName && strings.Contains(seen.String(), `"peer":`) {
				t.Error("a name took a lookup of its prekey")
			}
		})
	}
}

func TestAPeerRestartsWithAnotherEncryptionMode(t *testing.T) {
	n, key := startNode(t), someKey(t)
	alice := n.ready(t, Options{Listener: echoing, Encryption: EncryptionPrefer})
	for i, mode := range []Encryption{"", "", EncryptionOff, "", EncryptionOff, EncryptionRequire, EncryptionOff} {
		bob := n.ready(t, Options{Name: "bob", Key: key, Encryption: mode, Listener: echoing})
		from, to := alice, bob
		if i%4 == 2 {
			from, to = bob, alice
		}
		answer, err := from.Request(testContext(t), to.Address(), "hello")
		for code(err) == SessionReset { // it left before the restart was known
			answer, err = from.Request(testContext(t), to.Address(), "hello")
		}
		if check(t, err); answer.Encrypted != (mode != EncryptionOff) {
			t.Fatalf("run %d, %q: encrypted %v", i, mode, answer.Encrypted)
		}
		check(t, bob.Close())
	}
}

func TestANodeThatWithholdsPrekeys(t *testing.T) {
	n, seen := startNode(t).tapped(t, strings.NewReplacer(`"prekey":"`, `"prekey":"","was":"`))
	bob := n.ready(t, Options{Name: "bob", Listener: echoing})
	pins := map[string]string{"bob": bob.URL()}
	for _, o := range []Options{{}, {Encryption: EncryptionRequire}, {Encryption: EncryptionPrefer, Pins: pins}} {
		wantError(t, n.ready(t, o).Send(testContext(t), bobsAt, marked), NotEncrypted)
	}
	if strings.Contains(seen.String(), marked) {
		t.Error("the node could read it")
	}
}

func TestPinsKeepOutAnotherOwnerOfAName(t *testing.T) {
	ctx, n, key := testContext(t), startNode(t), someKey(t)
	fingerprint, err := Fingerprint(key.ID())
	check(t, err)
	alice := n.ready(t, Options{Name: "alice", Pins: map[string]string{"bob": strings.ToUpper(fingerprint)}})
	impostor := n.ready(t, Options{Name: "bob", Listener: func(m *Message) { t.Error("the impostor got", m.Text()) }})
	for range 2 {
		wantError(t, alice.Send(ctx, bobsAt, marked), PinMismatch)
	}
	wantError(t, impostor.Send(ctx, alice.Address(), "it is me"), NotBound)
	check(t, impostor.Close())
	n.ready(t, Options{Name: "bob", Key: key, Listener: echoing})
	_, err = alice.Request(ctx, bobsAt, marked)
	check(t, err)
}

func TestRequireAndPinsRefusePlainJSON(t *testing.T) {
	for _, o := range []Options{
		{Encryption: EncryptionRequire},
		{Encryption: EncryptionOff, Pins: map[string]string{"bob": someKey(t).ID()}},
	} {
		ctx, n := testContext(t), startNode(t)
		o.Listener = func(m *Message) { t.Error("accepted", m.Text()) }
		bob, alice := startOlder(t, n, bobsAt), n.ready(t, o)
		events := alice.Events(ctx)
		if o.Pins == nil {
			wantError(t, alice.Send(ctx, "comm://"+testDomain+"/bob/changes", marked), NotEncrypted)
			wantError(t, alice.Send(ctx, bobsAt, marked), NotEncrypted)
		} else {
			wantError(t, alice.Send(ctx, bobsAt, marked), PinMismatch)
		}
		bob.send(message.Envelope{ID: 2, Type: message.Event, From: bobsAt, To: alice.Address(), Body: []byte(`{}`)})
		for e := range events {
			if p, ok := e.(Problem); ok && strings.Contains(p.Text, "plain JSON") {
				break
			}
		}
		if check(t, ctx.Err()); len(bob.received) > 0 {
			t.Errorf("sent %s", (<-bob.received).Body)
		}
	}
}

// A node chooses its domain among those that fit its URL, so a pin must hold in each of them.
func TestAPinHoldsInEveryDomainThatTheNodeMayClaim(t *testing.T) {
	id, other := someKey(t).ID(), address.MustParse("runtime://example.org/"+someKey(t).ID())
	node := &url.URL{Host: net.JoinHostPort("app.example.org", "443")}
	for _, pin := range []string{"bob", "hyperty://app.example.org/bob", "hyperty://example.org/bob"} {
		for _, claimed := range []string{"app.example.org", "example.org"} {
			trust, err := newTrust(&Options{Pins: map[string]string{pin: id}}, claimed, node)
			check(t, err)
			for _, domain := range []string{"app.example.org", "example.org", "b.example"} {
				pinned := domain != "b.example"
				if trust.mayOwn(other, address.MustParse("hyperty://"+domain+"/bob")) == pinned {
					t.Errorf("pin %s at a node of %s: bob of %s should be pinned: %v", pin, claimed, domain, pinned)
				}
			}
		}
	}
}

func TestBadEncryptionOptions(t *testing.T) {
	id := someKey(t).ID()
	for want, o := range map[string]Options{
		`"on"`:          {Encryption: "on"},
		`"abcd"`:        {Pins: map[string]string{"bob": "abcd"}},
		`"bob/changes"`: {Pins: map[string]string{"bob/changes": id}},
		`""`:            {Pins: map[string]string{"": id}},
	} {
		wantError(t, o.check(), BadOption, want)
	}
}
