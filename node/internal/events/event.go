package events

import (
	"crypto/rand"
	"encoding/json"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// The types of event.
const (
	userOnline   = "user.online"
	userOffline  = "user.offline"
	roomOccupied = "room.occupied"
	roomVacated  = "room.vacated"
	memberJoined = "member.joined"
	memberLeft   = "member.left"
	logChanged   = "log.changed"
	logDeleted   = "log.deleted"
)

// A Subject is what an event is about: a member if Member is set, else a room if Room is set, else a user.
type Subject struct {
	Room    string `json:"room,omitempty"`
	Member  string `json:"member,omitempty"`
	Address string `json:"address,omitempty"`
	User    string `json:"user,omitempty"`
}

// eventType returns the type of the event that says whether the subject is present.
func (s Subject) eventType(present bool) string {
	arrived := userOnline
	gone := userOffline
	if s.Member != "" {
		arrived = memberJoined
		gone = memberLeft
	} else if s.Room != "" {
		arrived = roomOccupied
		gone = roomVacated
	}
	if present {
		return arrived
	}
	return gone
}

func (s Subject) appendTo(e journal.Encoder) journal.Encoder {
	return e.Strings(s.Room, s.Member, s.Address, s.User)
}

func readSubject(d *journal.Decoder) (s Subject) {
	d.Strings(&s.Room, &s.Member, &s.Address, &s.User)
	return s
}

// An event is an event that is due but not yet published.
type event struct {
	Type    string
	Subject Subject
	// published updates the state that made the event due. Its journal writes are stored atomically with the event.
	published func(journal.Ticket)
}

// body is an event as subscribers get it.
type body[Data any] struct {
	ID        string `json:"id"`
	Type      string `json:"type"`
	Timestamp string `json:"timestamp"`
	Sequence  int64  `json:"sequence"`
	Data      Data   `json:"data"`
}

func (e *event) message(sequence int64, now time.Time, syntax address.Syntax) *broker.Message {
	m := newMessage(destinations.EventTopic(e.Type, syntax), e.Type, now.UnixMilli())
	timestamp := now.UTC().Format("2006-01-02T15:04:05.000Z")
	m.Body, _ = json.Marshal(body[Subject]{m.ID, e.Type, timestamp, sequence, e.Subject}) // cannot fail
	for _, h := range []broker.Header{{Key: "room", Value: e.Subject.Room}, {Key: "user", Value: e.Subject.User}} {
		if h.Value != "" {
			m.Headers = append(m.Headers, h)
		}
	}
	return m
}

// A gap is the data of the notice that replaces missed events.
type gap struct {
	Type string `json:"type"` // of the missed events
}

// noticeFor returns what a full subscription gets in place of an event. It has the event's topic, time and sequence, so
// it reaches the code that would have handled the event.
func noticeFor(missed *broker.Message) *broker.Message {
	var e body[Subject]
	_ = json.Unmarshal(missed.Body, &e) // event.message encoded the body
	m := newMessage(missed.To, broker.MissedEvents, missed.Timestamp)
	m.Body, _ = json.Marshal(body[gap]{m.ID, m.Type, e.Timestamp, e.Sequence, gap{e.Type}}) // cannot fail
	return m
}

func newMessage(to address.Destination, eventType string, timestamp int64) *broker.Message {
	return &broker.Message{
		To: to, ID: "evt_" + rand.Text(), Type: eventType, Timestamp: timestamp,
		ContentType: "application/json", Text: true, QoS: 1, Durable: true, Bulk: true,
	}
}
