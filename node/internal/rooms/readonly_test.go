package rooms_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/message"
)

var (
	writer   = destinations.Right{Pattern: "rooms.#", Send: true, Consume: true}
	observer = destinations.Right{Pattern: "rooms.#", Observe: true}
	remover  = destinations.Right{Pattern: "rooms.team.*", Manage: true}
)

// A rawMember speaks the room protocol itself, and does not keep to its terms.
type rawMember struct {
	*client
	t       *testing.T
	id      string
	events  chan *roomwire.Event
	numbers map[string]uint64 // by member ID
	seq     uint64
}

func (s *site) rawMember(o host.Options) *rawMember {
	m := &rawMember{client: s.connect(o), t: s.t, events: make(chan *roomwire.Event, 1000), numbers: map[string]uint64{}}
	check(s.t, m.Ready(s.ctx))
	m.id = must(m.Register(m.URL()+"/rooms/raw", func(in *host.Message) {
		if in.From == service {
			for _, record := range must(roomwire.ReadFeed(in.Bytes())).Records {
				if record.Event != nil {
					m.events <- record.Event
				}
			}
		}
		if in.WantsReply() {
			in.Reply(roomwire.Answer{})
		}
	})).Address()
	return m
}

// ask returns the answer, or the reason of a refusal.
func (m *rawMember) ask(to string, value any) (answer roomwire.Answer, path host.Path) {
	response, err := m.Ask(m.site.Load().ctx, host.Draft{From: m.id, To: to, Value: value})
	if e, ok := errors.AsType[*host.Error](err); ok && e.Answer != nil {
		response, err = e.Answer, nil
	}
	check(m.t, err)
	check(m.t, response.JSON(&answer))
	return answer, response.Path
}

func (m *rawMember) join(room string) (refusal string) {
	answer, _ := m.ask(service, roomwire.Request{Do: roomwire.Join, Room: room, Address: m.Address()})
	for answer.Reason == "" {
		switch e := <-m.events; e.Type {
		case roomwire.Welcome:
			m.numbers[m.id] = e.Number
		case roomwire.Present:
			m.numbers[e.ID] = e.Number
		case roomwire.Ready:
			return ""
		}
	}
	return answer.Reason
}

func (m *rawMember) packet(target, to uint64, messages ...string) []byte {
	m.seq++
	b := roomwire.Batch{Seq: m.seq, View: 1 << 52, To: to}
	for _, text := range messages {
		b.Body = roomwire.AppendMessage(b.Body, message.Bytes, []byte(text))
	}
	return (&roomwire.Packet{Sender: m.numbers[m.id], Target: target, Batches: []roomwire.Batch{b}}).Encode()
}

func TestReadOnlyMemberHearsAndIsSeen(t *testing.T) {
	onBothRoutes(t, func(t *testing.T, directLimit int) {
		s := startSite(t, longGrace, withTokens)
		a, r := s.join("a", directLimit, as("alice", writer)), s.join("r", directLimit, as("rita", observer))
		a.expect("join r")
		if !r.Self().ReadOnly || a.Self().ReadOnly || !a.Others()[0].ReadOnly || a.Others()[0].ID != r.Self().ID {
			t.Errorf("got %+v and %+v", a.Members(), r.Members())
		}
		a.say("all")
		check(t, a.Send(s.ctx, r.Self().ID, "you"))
		r.expect("a: all", "a: you")
		wantError(t, r.Broadcast(s.ctx, 1), host.Refused, "read-only")
		wantError(t, r.Send(s.ctx, a.Self().ID, 1), host.Refused, "read-only")
		check(t, r.SetState(s.ctx, "rita"))
		a.expect("state rita")
	})
}

func TestReadOnlyMemberIsNotHeardOnAnyRoute(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, withTokens)
	login, readerLogin := as("alice", writer), as("rita", observer)
	login.Loopback, readerLogin.Loopback = true, true
	a, r := s.join("a", 16, login), s.rawMember(readerLogin)
	r.join(roomName)
	target := r.numbers[a.Self().ID]
	for path := host.Relay; path != host.Direct; {
		var answer roomwire.Answer
		if answer, path = r.ask(a.Self().ID, r.packet(target, 0, "forged")); answer.Reason != roomwire.NotMember {
			t.Fatalf("by %s: got %+v", path, answer)
		}
	}
	r.ask(service, r.packet(0, 0, "\x00\x03 passes only in a Yjs room"))
	r.ask(service, r.packet(0, target, "forged"))
	r.ask(service, r.packet(0, 0)) // a tombstone
	early := must(roomwire.ReadPacket(r.packet(target, 0, "forged")))
	early.After = roomwire.EarlyCopies
	early.Batches[0].Key = "position"
	r.ask(service, early.Encode())
	r.ask(a.Self().ID, early.Encode())
	r.ask(service, roomwire.Request{Do: roomwire.Leave})
	a.expect("join ", "left ")
}

func TestReadOnlyYjsMemberPassesOnlyWhatChangesNoDocument(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, withTokens)
	var writers []*host.Room
	for range 2 {
		writers = append(writers, must(s.connect(as("alice", writer)).Join(s.ctx, "doc.yjs", host.JoinOptions{})))
	}
	r := s.rawMember(as("rita", observer))
	r.join("doc.yjs")
	const emptyAnswer = "\x02\x03\x00\x00"
	random := rand.New(rand.NewPCG(1, 1))
	want := make([][]string, len(writers))
	for range 200 {
		recipient := random.IntN(3) // 2: both
		var to uint64
		if recipient < 2 {
			to = r.numbers[writers[recipient].Self().ID]
		}
		var messages []string
		for range random.IntN(4) {
			kind := random.IntN(6)
			text := []string{"", emptyAnswer, emptyAnswer + "x", fmt.Sprintf("%c%cdata", kind, random.IntN(4))}[random.IntN(4)]
			messages = append(messages, text)
			for i := range want {
				harmless := len(text) == 6 && (kind == 0 || kind == 4)
				if harmless && (recipient == i || recipient == 2) {
					want[i] = append(want[i], text)
				}
			}
		}
		r.ask(service, r.packet(0, to, messages...))
	}
	r.ask(service, roomwire.Request{Do: roomwire.Leave})
	for i, room := range writers {
		var got []string
		for event := range room.Events(s.ctx) {
			if m, ok := event.(*host.RoomMessage); ok {
				got = append(got, string(m.Bytes()))
			} else if _, left := event.(*host.MemberLeft); left {
				break
			}
		}
		if len(got) == 0 || !slices.Equal(got, want[i]) {
			t.Errorf("writer %d got %q, want %q", i, got, want[i])
		}
	}
}

func TestReadOnlyFollowsThePermissions(t *testing.T) {
	onBothRoutes(t, inBubble(func(t *testing.T, directLimit int) {
		config := func(rights string) string {
			return withTokens + "users: [{name: bob, rights: [{pattern: '#', " + rights + "}]}]"
		}
		s := startBubbleSite(t, config("observe: true"))
		a, b := s.join("a", directLimit, as("alice", writer)), s.join("b", directLimit, as("bob"))
		a.expect("join b")
		for round, rights := range []string{"send: true, consume: true", "observe: true", "send: true, consume: true"} {
			s.configure(config(rights))
			check(t, s.node.Load().Reload())
			a.expect("state b")
			b.expect("state b")
			readOnly := round == 1
			if a.Others()[0].ReadOnly != readOnly || b.Self().ReadOnly != readOnly {
				t.Fatalf("with %s: got %+v and %+v", rights, a.Others(), b.Self())
			}
			if err := b.Broadcast(s.ctx, round); readOnly {
				wantError(t, err, host.Refused, "read-only")
			} else {
				a.expect(fmt.Sprint("b: ", round))
			}
			a.say(round)
			b.expect(fmt.Sprint("a: ", round))
		}
	}))
}
