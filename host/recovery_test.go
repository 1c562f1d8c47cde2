package host_test

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/host/internal/layer"
)

func join(t *testing.T, r *host.Runtime, state any) *host.Room {
	t.Helper()
	room, err := r.Join(host.TestContext(t), "room", host.JoinOptions{State: state})
	host.Check(t, err)
	return room
}

// stalledConn holds its writes until a time.
type stalledConn struct {
	net.Conn
	until *atomic.Pointer[time.Time]
}

func (c stalledConn) Write(b []byte) (int, error) {
	if until := c.until.Load(); until != nil {
		time.Sleep(time.Until(*until))
	}
	return c.Conn.Write(b)
}

// The reader starts only after the sender is gone, so this also shows that no message follows its sender's leave.
func TestCloseDeliversMessagesAndStateOverAStalledLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := serveInBubble(t, "{}"), host.TestContext(t)
		var stalledUntil atomic.Pointer[time.Time]
		dial := func(ctx context.Context, kind, at string) (net.Conn, error) {
			conn, err := n.Network.Dial(ctx, kind, at)
			return stalledConn{conn, &stalledUntil}, err
		}
		sender := n.Connect(host.Options{Dial: dial})
		reader := join(t, n.Connect(host.Options{}), nil)
		room := join(t, sender, "first")

		const stall = 9 * time.Second // far longer than Close waits for other messages
		start := time.Now()
		stalledUntil.Store(new(start.Add(stall)))
		var sizes []int
		for random := rand.New(rand.NewPCG(1, 2)); len(sizes) < 40; {
			sizes = append(sizes, random.IntN(20_000))
			host.Check(t, room.Broadcast(ctx, make([]byte, sizes[len(sizes)-1])))
		}
		ended, cancel := context.WithCancel(ctx)
		cancel()
		host.WantError(t, room.SetState(ended, "last"), host.Cancelled)
		host.Check(t, sender.Close())
		// The sender may take the stall for a slow link. Its flight then grows from the least size, for about 0.5 s.
		if took := time.Since(start); took < stall || took > stall+time.Second {
			t.Errorf("took %v, want %v and the time for the flight to grow", took, stall)
		}
		if err := room.Broadcast(ctx, "late"); !errors.Is(err, room.Err()) {
			t.Errorf("a broadcast after Close: got %v, want %v", err, room.Err())
		}

		for event := range reader.Events(ctx) {
			switch e := event.(type) {
			case *host.RoomMessage:
				if len(sizes) == 0 || len(e.Bytes()) != sizes[0] {
					t.Fatalf("got %d bytes, want the first of %v", len(e.Bytes()), sizes)
				}
				sizes = sizes[1:]
			case *host.MemberLeft:
				if len(sizes) > 0 || e.Reason != "left" || string(e.Member.State) != `"last"` {
					t.Errorf("%s with the state %s and %d messages missing", e.Reason, e.Member.State, len(sizes))
				}
				return
			}
		}
		t.Error("the sender never left")
	})
}

func TestCloseSaysWhatItCouldNotDeliver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := serveInBubble(t, "{}")
		r, gate := n.Connect(host.Options{}), make(chan struct{})
		join(t, n.Connect(host.Options{}), nil)
		room := join(t, r, nil)
		_, got := consume(t, r, gate)
		send(t, r, "job")
		send(t, r, "next")
		expect(t, got, "job")

		n.Close()
		close(gate)
		host.Check(t, room.Broadcast(t.Context(), "lost"))
		start := time.Now()
		err := r.Close()
		host.WantElapsed(t, start, 2*layer.Grace) // for the flush, and for leaving
		host.WantError(t, err, host.Expired, `room "room"`, "the last messages", "acknowledgements")
		if !errors.Is(err, &host.Error{Code: host.Expired, Reason: "undelivered"}) {
			t.Errorf("no reason in %v", err)
		}
	})
}

func TestCloseDeliversTheLastAcknowledgement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := serveInBubble(t, "{}"), host.TestContext(t)
		other := n.Connect(host.Options{})
		for range 5 {
			r := n.Connect(host.Options{})
			send(t, other, "job")
			_, err := r.Queue("jobs").Consume(ctx, func(*host.Delivered) error {
				go r.Close()
				time.Sleep(10 * time.Millisecond) // lets Close go first
				return nil
			})
			host.Check(t, err)
			host.Next(t, r.Done())
			states, err := other.Destinations(ctx, "jobs")
			host.Check(t, err)
			for _, s := range states {
				if s.Waiting+s.Held > 0 {
					t.Fatalf("the handled message is still there: %+v", s)
				}
			}
		}
	})
}

func TestFeaturesOutlastFailedTokenFetches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := serveInBubble(t, withLogins)
		withTokens := func(tokens func(context.Context) (string, error)) *host.Runtime {
			return connect(t, n.URL(), host.OnNetwork(n.Network, host.Options{TokenFunc: tokens}))
		}
		flaky := func() *host.Runtime {
			var calls atomic.Int32
			return withTokens(func(context.Context) (string, error) {
				if calls.Add(1) <= 2 {
					return "", errors.New("the backend is down")
				}
				return token(t, "alice", time.Hour), nil
			})
		}
		join(t, flaky(), nil)
		send(t, flaky(), "job")
		_, got := consume(t, flaky(), nil)
		expect(t, got, "job")

		// A token that the node refuses again and again is no passing error.
		refused := withTokens(func(context.Context) (string, error) { return token(t, "alice", -time.Hour), nil })
		ctx := host.TestContext(t)
		_, err := refused.Join(ctx, "room", host.JoinOptions{})
		host.WantError(t, err, host.Unauthorized)
		_, err = refused.Queue("jobs").Consume(ctx, func(*host.Delivered) error { return nil })
		if host.WantError(t, err, host.Unauthorized); ctx.Err() != nil {
			t.Error("a call waited for its deadline")
		}
	})
}

func TestStatesWorkOrFailWithTheCause(t *testing.T) {
	r, ctx := connect(t, serve(t, "{}"), host.Options{}), host.TestContext(t)
	nested := func(depth int) json.RawMessage {
		return json.RawMessage(strings.Repeat("[", depth) + strings.Repeat("]", depth))
	}
	_, err := r.Join(ctx, "room", host.JoinOptions{State: nested(150)})
	host.WantError(t, err, host.UnsupportedPayload, "127 deep")
	room := join(t, r, nil)
	host.WantError(t, room.SetState(ctx, json.RawMessage("\"\xff\"")), host.UnsupportedPayload, "UTF-8")
	var deep any
	for range 20_000 {
		deep = []any{deep}
	}
	_, err = r.SendStream(ctx, r.Address(), strings.NewReader(""), host.StreamOptions{Metadata: deep})
	host.WantError(t, err, host.UnsupportedPayload, "metadata")
	for _, depth := range []int{1, 126, 127, 128, 129, 150, 2000} {
		if err := room.SetState(ctx, nested(depth)); depth <= 127 {
			host.Check(t, err)
		} else {
			host.WantError(t, err, host.UnsupportedPayload, "deep")
		}
	}
	host.WantError(t, room.SetState(ctx, strings.Repeat("x", 4095)), host.TooBig, "4096")
	if state := room.Self().State; len(state) != 2*127 || room.Err() != nil {
		t.Errorf("after the refusals the state has %d bytes, and the error is %v", len(state), room.Err())
	}
	host.Check(t, room.SetState(ctx, strings.Repeat("<", 4094)))
	host.WantError(t, r.Send(ctx, r.Address(), nested(150)), host.UnsupportedPayload, "128 deep")
}

func TestSendsToARefusedNameReachItsOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := serveInBubble(t, "{}"), host.TestContext(t)
		answer := func(who string) host.Listener { return func(m *host.Message) { m.Reply(who) } }
		ask := func(r *host.Runtime, from, to, want string) {
			t.Helper()
			reply, err := r.Ask(ctx, host.Draft{From: from, To: to})
			if host.Check(t, err); reply.Text() != want {
				t.Errorf("%s answered a request to %s, want %s", reply.Text(), to, want)
			}
		}
		owner := n.Connect(host.Options{Name: "alice", Listener: answer("owner")})
		other := n.Connect(host.Options{Listener: answer("other")})
		refused, err := other.Register("alice", answer("refused"))
		host.Check(t, err)
		host.WantError(t, refused.Ready(ctx), host.NameTaken)

		ask(other, "", owner.Address(), "owner")
		ask(owner, "", other.Address(), "other")                // the reply goes to the owner
		ask(other, refused.Address(), other.Address(), "other") // and this one stays here

		host.Check(t, owner.Close())
		for e := range other.Events(ctx) {
			if e == (host.Registered{Address: refused.Address(), Code: 200}) {
				break
			}
		}
		ask(other, "", refused.Address(), "refused")
	})
}
