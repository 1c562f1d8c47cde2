package host

import (
	"encoding/json"

	"github.com/hyroute/hyroute/host/internal/rooms"
	"github.com/hyroute/hyroute/runtime/message"
)

// A Member is a participant of a room.
type Member struct {
	ID      string          // differs for each call of Join
	Address string          // the address of the member's runtime, verified by the node
	Runtime string          // the member's runtime URL, as in PathChanged.Peer
	User    string          // verified by the node; empty if anonymous
	Info    json.RawMessage // the claim info of the user's token, or nil; may change, and must not be modified
	State   json.RawMessage // null if the member has set none; must not be modified

	ReadOnly bool // the member receives, but cannot send
}

// A RoomEvent is a *RoomMessage, *MemberJoined, *MemberLeft, *MemberChanged, *HostChanged or *RoomGap. Only the pointer
// types implement RoomEvent, so a type switch that omits the * does not compile.
type RoomEvent interface{ roomEvent() }

// MemberJoined reports a member that joined after this one. Room.Members may list the member before the event is read.
type MemberJoined struct{ Member Member }

// MemberLeft reports that a member is gone.
type MemberLeft struct {
	Member Member
	Reason string // left, lost, slow, forbidden or removed
}

// MemberChanged reports another member's new state, or that ReadOnly or Info has changed for any member, even this one.
type MemberChanged struct{ Member Member }

// HostChanged reports a first or another Room.Host, the same one again, or with an empty ID none. It needs
// JoinOptions.HostEvents.
type HostChanged struct{ Host Member }

// RoomGap reports that messages of a member were missed, or of any member if Member.ID is empty.
type RoomGap struct{ Member Member }

// A RoomMessage is a value from another member.
type RoomMessage struct {
	Member    Member
	Path      Path
	Broadcast bool   // false if the value was sent to this member alone
	Latest    string // the key, if the value was sent as a Latest
	FromHost  bool   // the room's host has sent it, in its present term

	form message.Form
	body []byte
}

func (*RoomMessage) roomEvent()   {}
func (*MemberJoined) roomEvent()  {}
func (*MemberLeft) roomEvent()    {}
func (*MemberChanged) roomEvent() {}
func (*HostChanged) roomEvent()   {}
func (*RoomGap) roomEvent()       {}

// Bytes is like Message.Bytes.
func (m *RoomMessage) Bytes() []byte { return m.body }

// Text is like Message.Text.
func (m *RoomMessage) Text() string { return m.message().Text() }

// Decode is like Message.Decode.
func (m *RoomMessage) Decode(v any) error { return m.message().Decode(v) }

// Value is like Message.Value.
func (m *RoomMessage) Value() any { return m.message().Value() }

// Raw is like Message.Raw.
func (m *RoomMessage) Raw() any { return rawValue(m.form, m.body) }

func (m *RoomMessage) message() *Message {
	return &Message{From: m.Member.Address, content: message.Content{Form: m.form, Body: m.body}}
}

func roomEventOf(e *rooms.Event) RoomEvent {
	member := Member(e.Member)
	switch e.Kind {
	case rooms.Joined:
		return &MemberJoined{member}
	case rooms.Left:
		return &MemberLeft{member, e.Reason}
	case rooms.Changed:
		return &MemberChanged{member}
	case rooms.HostChanged:
		return &HostChanged{member}
	case rooms.Gap:
		return &RoomGap{member}
	}
	return &RoomMessage{
		Member: member, Path: Path(e.Path), Broadcast: e.Slot.To == 0, Latest: e.Slot.Key, FromHost: e.FromHost,
		form: e.Form, body: e.Body,
	}
}
