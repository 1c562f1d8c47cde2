package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/hyroute/hyroute/host/internal/rooms"
	"github.com/hyroute/hyroute/internal/hostopts"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/runtime/jsontext"
	"github.com/hyroute/hyroute/runtime/message"
)

const defaultDirectLimit = 16

// JoinOptions configure a membership in a room.
type JoinOptions struct {
	// State is the value that other members see as Member.State: at most 4 KiB of JSON, nested at most 127 deep.
	State any
	// DirectLimit is the largest room size, from 0 to 64, at which this member sends a copy to each other member
	// itself. In a larger room the member sends one copy to the node. nil means 16, or 0 with Options.NoDirect.
	DirectLimit *int
	// Secret encrypts messages and states, so that only members with the same secret can read or write them. Use at
	// least 16 random bytes, such as rand.Text() from crypto/rand. Empty means no secret. If the room has members and
	// none of them has the same secret, Join fails with Refused and the reason "wrong-secret".
	Secret string
	// Timeout has the node remove this member as lost when its runtime has not answered for so long, even on a slow link.
	// Room.Connected is false before the others can see that. It is at least 1 s, or 0 for none (docs/games.md).
	Timeout time.Duration
	// HostEvents adds *HostChanged to the room's events.
	HostEvents bool

	// Internal is for this module's own packages. Leave it zero.
	Internal hostopts.Access
}

// Latest wraps a value for Room.Broadcast or Room.Send. The value replaces undelivered values that have the same key
// and recipients.
type Latest struct {
	Key   string
	Value any
}

// Unordered is a Latest that may overtake the sender's other messages, so that lost packets and large messages do not
// delay it. No member gets an older value of the key after a newer one, and the last one always arrives. Values over
// 16 KiB keep their order.
type Unordered Latest

// A Room is a membership in a room (docs/rooms.md). Each sender's messages reach each member once and in order, or
// the member gets a RoomGap. Its methods are safe for concurrent use.
type Room struct {
	runtime    *Runtime
	membership *rooms.Membership
	ended      func() error
}

// Join enters a room, and returns when the member list is known. A room exists while it has members. ctx bounds only
// the call, not the membership. Without a deadline in ctx, the call times out after 30 s.
func (r *Runtime) Join(ctx context.Context, name string, o JoinOptions) (*Room, error) {
	if err := roomwire.CheckName(name); err != nil {
		return nil, &Error{Code: BadAddress, To: rooms.Label(name), Reason: "bad-name", Err: err}
	}
	state, err := r.encodeState(o.State)
	if err != nil {
		return nil, err
	}
	directLimit := defaultDirectLimit
	if o.DirectLimit != nil {
		directLimit = *o.DirectLimit
	} else if r.options.NoDirect {
		directLimit = 0
	}
	if directLimit < 0 || directLimit > roomwire.MaxDirectLimit {
		return nil, badOption("DirectLimit must be from 0 to %d, got %d", roomwire.MaxDirectLimit, directLimit)
	}
	if o.Timeout != 0 && o.Timeout < roomwire.MinTimeout {
		return nil, badOption("Timeout must be at least %v, got %v", roomwire.MinTimeout, o.Timeout)
	}
	options := rooms.Options{
		State: state, DirectLimit: directLimit, Secret: o.Secret, Timeout: o.Timeout, HostEvents: o.HostEvents,
		Observe: o.Internal.Observe,
	}
	m, err := r.layers.rooms.Join(ctx, name, options)
	if err != nil {
		return nil, publicError(err)
	}
	return &Room{r, m, sync.OnceValue(func() error { return publicError(m.Err()) })}, nil
}

// Name returns the room's name.
func (r *Room) Name() string { return r.membership.Name() }

// Self returns this member.
func (r *Room) Self() Member { return Member(r.membership.Status().Self) }

// Members returns all members including this one, in the order they joined. It does not wait for Events to be read.
func (r *Room) Members() []Member {
	return rooms.Members(r.membership, func(m rooms.Member) Member { return Member(m) })
}

// Others returns all members except this one, in the order they joined.
func (r *Room) Others() []Member {
	self := r.Self().ID
	return slices.DeleteFunc(r.Members(), func(m Member) bool { return m.ID == self })
}

// Complete reports whether Members lacks nobody. It is false unless the room is Connected, and while members return
// after a restart of the node.
func (r *Room) Complete() bool { return r.membership.Status().Complete }

// WaitComplete waits until the member list is Complete. It fails if ctx or the membership ends first.
func (r *Room) WaitComplete(ctx context.Context) error {
	return r.publicError(r.membership.WaitComplete(ctx))
}

// Host returns the longest-standing member that may write. Its ID is empty if there is none, or the list is not
// Complete. With JoinOptions.Timeout, two members never both take themselves for the host (docs/games.md).
func (r *Room) Host() Member { return Member(r.membership.Status().Host) }

// IncompleteUntil estimates until when members are returning after a restart of the node. Complete gives the fact.
func (r *Room) IncompleteUntil() time.Time { return r.membership.Status().IncompleteUntil }

// Direct reports whether this member sends a copy of a message to each other member itself. Otherwise the node makes
// the copies.
func (r *Room) Direct() bool { return r.membership.Status().Direct }

// Connected reports whether the node currently has this member in the room. If not, the Room reconnects automatically
// unless Err returns an error.
func (r *Room) Connected() bool { return r.membership.Status().Connected }

// Err returns why the membership has ended, or nil. After Leave, the error's code is Closed.
func (r *Room) Err() error { return r.publicError(r.membership.Err()) }

// publicError converts an error for the application. The error that ended the membership is converted to the same value
// each time, so that errors.Is matches it with Err.
func (r *Room) publicError(err error) error {
	if err != nil && err == r.membership.Err() {
		return r.ended()
	}
	return publicError(err)
}

// Broadcast sends a value of at most 1 MiB to all other members. The value is anything that Draft.Value takes, or a
// Latest. Broadcast returns when the value is queued and the fastest member is within 1 MiB of it, which gives
// back-pressure but no receipt. If ctx ends during that wait, the value is still sent. A read-only member gets Refused.
func (r *Room) Broadcast(ctx context.Context, value any) error { return r.send(ctx, 0, value) }

// Send is like Broadcast, but sends only to the member with this ID or address. Send and Broadcast share one order.
func (r *Room) Send(ctx context.Context, to string, value any) error {
	number, err := r.membership.Find(to)
	if err != nil {
		return r.publicError(err)
	}
	return r.send(ctx, number, value)
}

// Remove ends the membership of the other member with this ID or address. The caller needs the permission "manage". The
// removed member's room closes with the reason "removed". An ID also works while its member is lost, and keeps that
// member from returning. Without a deadline in ctx, the call times out after 30 s.
func (r *Room) Remove(ctx context.Context, member string) error {
	return r.publicError(r.membership.Remove(ctx, member))
}

// asLatest returns nil for an ordinary value.
func asLatest(value any) (latest *Latest, unordered bool) {
	switch v := value.(type) {
	case Latest:
		return &v, false
	case *Latest:
		return v, false
	case Unordered:
		return (*Latest)(&v), true
	case *Unordered:
		return (*Latest)(v), true
	}
	return nil, false
}

func (r *Room) send(ctx context.Context, to uint64, value any) error {
	head := rooms.Head{To: to}
	if latest, unordered := asLatest(value); latest != nil {
		if latest.Key == "" || len(latest.Key) > roomwire.MaxKey || !utf8.ValidString(latest.Key) {
			return badOption("Latest.Key must have 1 to %d bytes of UTF-8, got %.40q", roomwire.MaxKey, latest.Key)
		}
		head.Key = latest.Key
		head.Unordered = unordered
		value = latest.Value
	}
	form, body, err := r.runtime.encode(value)
	switch raw, isRaw := value.(json.RawMessage); {
	case err != nil:
		return err
	case isRaw && !json.Valid(raw):
		return &Error{Code: UnsupportedPayload, Err: errors.New("the json.RawMessage is not valid JSON")}
	case len(body) > roomwire.MaxMessage:
		cause := fmt.Errorf("it has %d bytes; beyond 1 MiB, use SendStream", len(body))
		return &Error{Code: TooBig, To: rooms.Label(r.Name()), Err: cause}
	case ctx.Err() != nil:
		ended := contextError(ctx)
		ended.Maybe = false
		return ended
	}
	return r.publicError(r.membership.Publish(ctx, head, form, body))
}

// SetState replaces this member's state, and returns when the node has this state or a later one. If the node refuses
// the state, the member keeps the last state that was accepted.
func (r *Room) SetState(ctx context.Context, state any) error {
	text, err := r.runtime.encodeState(state)
	if err != nil {
		return err
	}
	return r.publicError(r.membership.SetState(ctx, text))
}

// Events yields the room's events since Join, in order, until ctx or the membership ends. Each event is yielded once,
// so a second loop continues where the first stopped.
func (r *Room) Events(ctx context.Context) iter.Seq[RoomEvent] {
	return func(yield func(RoomEvent) bool) {
		defer r.membership.StopReading()
		for e, ok := r.membership.Next(ctx); ok; e, ok = r.membership.Next(ctx) {
			if !r.admits(&e) {
				continue
			}
			if !yield(roomEventOf(&e)) {
				return
			}
		}
	}
}

// admits judges a message as if its member had sent it straight here, because the node may have made this copy.
func (r *Room) admits(e *rooms.Event) bool {
	if e.Kind != rooms.Message || !r.runtime.layers.port.policy.Load().TestsUser() {
		return true
	}
	admitted, _ := r.runtime.admitsCopy(e.Member.ID, r.Self().ID, e.Member.User) // a closed runtime admits nothing
	return admitted
}

// Leave flushes the undelivered messages and state, and leaves the room. The member leaves anyway when ctx ends or, if
// ctx has no deadline, after 10 s without progress. The error then has the Reason "undelivered" and says what may be
// lost.
func (r *Room) Leave(ctx context.Context) error { return r.publicError(r.membership.Leave(ctx)) }

func (r *Runtime) encodeState(state any) (json.RawMessage, error) {
	form, _, err := r.encode(state)
	if err != nil {
		return nil, err
	}
	if form == message.Bytes || form == message.CBOR {
		return nil, &Error{Code: UnsupportedPayload, Err: fmt.Errorf("a member's state must be JSON, got %T", state)}
	}
	text, err := roomwire.Marshal(state)
	if err != nil {
		return nil, &Error{Code: UnsupportedPayload, Err: err}
	}
	if err := roomwire.CheckState(text); len(text) > roomwire.MaxState {
		return nil, &Error{Code: TooBig, Err: err}
	} else if err != nil {
		return nil, &Error{Code: UnsupportedPayload, Err: err}
	}
	if !jsontext.Valid(slices.Concat([]byte("["), text, []byte("]"))) { // a request adds one nesting level
		cause := fmt.Errorf("a member's state must not be nested more than %d deep", jsontext.MaxDepth-1)
		return nil, &Error{Code: UnsupportedPayload, Err: cause}
	}
	return text, nil
}
