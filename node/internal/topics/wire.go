package topics

import (
	"bytes"
	"time"

	"github.com/hyroute/hyroute/internal/positions"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// A call goes from a link to its outlet, as JSON. One of the fields after ID is set.
type call struct {
	Link uint64 `json:"link"`         // counts the links of the sending node
	ID   uint64 `json:"id,omitempty"` // of a call that gets a reply

	Open    *Request `json:"open,omitempty"`
	Fetch   *fetch   `json:"fetch,omitempty"`
	Letter  []byte   `json:"letter,omitempty"` // a dead letter
	Need    *need    `json:"need,omitempty"`
	Leave   *leave   `json:"leave,omitempty"`
	Void    uint64   `json:"void,omitempty"`    // the serial of a ticket
	Applied int      `json:"applied,omitempty"` // bytes of batches
}

// A need says that the node's subscribers need the messages after a position, except for the handled ones.
type need struct {
	History uint64           `json:"history"`
	After   uint64           `json:"after"`
	Handled positions.Ranges `json:"handled,omitempty"`
}

func needOf(history uint64, p broker.Progress) need { return need{history, p.After, p.Handled} }

func (n *need) progress() broker.Progress { return broker.Progress{After: n.After, Handled: n.Handled} }

// A fetch asks for older messages.
type fetch struct {
	need
	Through uint64 `json:"through"`
}

// A leave ends one subscription.
type leave struct {
	need
	Serial uint64        `json:"serial"`         // of its tickets
	Keep   time.Duration `json:"keep,omitempty"` // how much longer its subscriber may return
}

// A reply answers a call, as JSON. Messages follow it in the same record.
type reply struct {
	Opening *opening `json:"opening,omitempty"` // nil if the queue owner's service must decide
	At      []uint64 `json:"at,omitempty"`      // the positions of fetched messages
	Full    bool     `json:"full,omitempty"`    // the dead-letter queue has no room
	Failed  bool     `json:"failed,omitempty"`  // the dead letter was refused for good
}

// The kinds of records in an outlet's batches. A batch begins with the link's number and the owner's time.
const (
	joinedRecord  = iota // history, position, pattern, filter: all its later messages follow
	messageRecord        // history, message
	againRecord          // history: the previous message matches this filter too
	replyRecord          // ID, reply, count, messages
	endedRecord          // the outlet is gone
)

func appendMessage(e journal.Encoder, m *broker.Message) journal.Encoder {
	return e.Flags(m.Repeated).Bytes(broker.Encoded{Message: m}.AppendTo(nil))
}

// clockStep is the change of an offset that counts as a step of a clock, and not as a slow batch.
const clockStep = 10 * time.Second

// A clockOffset says how far this node's clock is ahead of the sender's. It includes the time that a batch has
// travelled, so that no message expires or is due too soon.
type clockOffset struct {
	latest time.Duration
	steady time.Duration // keeps delayed messages in order
}

func (o *clockOffset) measure(sentAt time.Time) {
	o.latest = time.Since(sentAt)
	if o.steady == 0 || (o.latest-o.steady).Abs() > clockStep {
		o.steady = o.latest
	}
}

// readMessage moves the message's times to this node's clock.
func readMessage(d *journal.Decoder, offset clockOffset) *broker.Message {
	m := &broker.Message{}
	d.Flags(&m.Repeated)
	fields := journal.NewDecoder(bytes.Clone(d.Bytes())) // the body must not keep its batch in memory
	broker.Encoded{Message: m}.Decode(fields)
	d.Require(fields.Err() == nil)
	if !m.Expires.IsZero() {
		m.Expires = time.Now().Add(time.Until(m.Expires) + offset.latest)
	}
	if m.DeliverAt != 0 {
		m.DeliverAt += offset.steady.Milliseconds()
	}
	return m
}
