package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/terminal"
)

// A tailLine is one event in the output of tail.
type tailLine struct {
	Event       string            `json:"event"`
	Time        time.Time         `json:"time"`
	Topic       string            `json:"topic,omitempty"`
	From        string            `json:"from,omitempty"`
	Member      string            `json:"member,omitempty"`
	ID          string            `json:"id,omitempty"`
	Position    string            `json:"position,omitempty"`
	User        string            `json:"user,omitempty"`
	Reason      string            `json:"reason,omitempty"`
	Latest      string            `json:"latest,omitempty"`
	ContentType string            `json:"contentType,omitempty"`
	Headers     map[string]string `json:"headers,omitempty"`
	State       json.RawMessage   `json:"state,omitempty"`
	Value       any               `json:"value,omitempty"` // a string or a json.RawMessage
	Bytes       []byte            `json:"bytes,omitzero"`
}

func topicLine(d *host.Delivered) tailLine {
	line := tailLine{Event: "message", Topic: d.From, User: d.User, ContentType: d.ContentType, Headers: d.Headers}
	structured := d.IsCBOR() || strings.Contains(strings.ToLower(d.ContentType), "json")
	var raw json.RawMessage
	switch {
	case structured && d.JSON(&raw) == nil && utf8.Valid(raw):
		line.Value = raw
	case utf8.Valid(d.Body):
		line.Value = d.Text()
	default:
		line.Bytes = d.Body
	}
	return line
}

func memberLine(event string, m host.Member) tailLine {
	return tailLine{Event: event, From: m.Address, Member: m.ID, User: m.User}
}

func stateLine(event string, m host.Member) tailLine {
	line := memberLine(event, m)
	if string(m.State) != "null" {
		line.State = m.State
	}
	return line
}

func itemLine(item *host.RoomLogItem) tailLine {
	line := tailLine{Event: string(item.Type), Time: item.Time, ID: item.ID, Position: item.Position, User: item.User}
	if item.Type == host.LogEntry || item.Type == host.LogSnapshot {
		line.setValue(item)
	}
	return line
}

// A payload is a room's message or a log's item.
type payload interface {
	Value() any
	Text() string
	Bytes() []byte
}

func (l *tailLine) setValue(p payload) {
	switch value := p.Value().(type) {
	case []byte:
		l.Bytes = append([]byte{}, value...) // not nil, so that an empty value is printed
	case string:
		l.Value = value
	default:
		if raw := json.RawMessage(p.Text()); json.Valid(raw) && utf8.Valid(raw) { // keeps all digits of a number
			l.Value = raw
		} else {
			l.Bytes = p.Bytes()
		}
	}
}

// text formats the line for people. The event comes before all that a sender chooses, so that it cannot be forged.
func (l *tailLine) text(timeLayout string) string {
	source := cmp.Or(l.Topic, l.From, l.ID)
	if l.User != "" {
		source += " (" + l.User + ")"
	}
	detail := cmp.Or(l.Reason, string(l.State))
	if l.Bytes != nil {
		detail = fmt.Sprintf("(%d bytes)", len(l.Bytes))
	} else if l.Value != nil {
		detail = fmt.Sprintf("%s", l.Value)
	}
	columns := []string{l.Time.Local().Format(timeLayout), l.Event, source, detail}
	columns = slices.DeleteFunc(columns, func(column string) bool { return column == "" })
	return terminal.Line(strings.Join(columns, "  "))
}
