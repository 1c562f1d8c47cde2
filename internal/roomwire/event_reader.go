package roomwire

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"unicode/utf8"

	"github.com/hyroute/hyroute/runtime/jsontext"
)

// readEvent decodes an event into e, which must be empty. Every member reads one for each other member, and
// json.Unmarshal would take most of the time of joining a large room. So the frequent events are read directly if they
// have the form that Event.Record gives them.
func readEvent(text []byte, e *Event) error {
	r := eventReader{rest: text}
	e.Type = r.eventType()
	e.Number = r.number(`,"number":`)
	id := r.unescaped(`,"id":"`)
	address := r.unescaped(`,"address":"`)
	user := r.unescaped(`,"user":"`)
	identity := string(id) + string(address) + string(user) // one allocation
	e.ID = identity[:len(id)]
	e.Address = identity[len(id):][:len(address)]
	e.User = identity[len(id)+len(address):]
	e.Info = r.value(`,"info":`)
	e.State = r.value(`,"state":`)
	e.Reason = r.text(`,"reason":"`)
	e.Reached = r.number(`,"reached":`)
	e.Settled = r.number(`,"settled":`)
	e.Prekey = r.text(`,"prekey":"`)
	e.Term = r.number(`,"term":`)
	e.Mark = r.number(`,"mark":`)
	if string(r.rest) == "}" && utf8.Valid(text) {
		return nil
	}
	*e = Event{}
	return json.Unmarshal(text, e)
}

// An eventReader reads the fields of an event in their usual order. Each method takes the text that precedes its value,
// and yields the zero value if the field is absent. At an unusual value, the reader discards the rest.
type eventReader struct{ rest []byte }

// skip passes over a prefix, and reports whether it was there.
func (r *eventReader) skip(prefix string) bool {
	if len(r.rest) < len(prefix) || string(r.rest[:len(prefix)]) != prefix {
		return false
	}
	r.rest = r.rest[len(prefix):]
	return true
}

func (r *eventReader) eventType() string {
	name := r.unescaped(`{"type":"`)
	for _, known := range [...]string{Present, Left, Progress, Complete, Ready, NewHost} {
		if string(name) == known {
			return known
		}
	}
	r.rest = nil
	return ""
}

func (r *eventReader) text(prefix string) string { return string(r.unescaped(prefix)) }

// unescaped reads a string that has no escapes.
func (r *eventReader) unescaped(prefix string) []byte {
	found := r.skip(prefix)
	if !found {
		return nil
	}
	end := bytes.IndexByte(r.rest, '"')
	if end < 0 || bytes.IndexByte(r.rest[:end], '\\') >= 0 || hasControl(r.rest[:end]) {
		r.rest = nil
		return nil
	}
	value := r.rest[:end]
	r.rest = r.rest[end+1:]
	return value
}

// hasControl reports whether text has a byte below 0x20. It tests eight bytes at a time.
func hasControl(text []byte) bool {
	const spaces, highBits = 0x2020202020202020, 0x8080808080808080
	for ; len(text) >= 8; text = text[8:] {
		word := binary.LittleEndian.Uint64(text)
		if (word-spaces)&^word&highBits != 0 {
			return true
		}
	}
	for _, c := range text {
		if c < ' ' {
			return true
		}
	}
	return false
}

// number reads a positive integer.
func (r *eventReader) number(prefix string) (value uint64) {
	const maxDigits = 19 // more could overflow
	found := r.skip(prefix)
	if !found {
		return 0
	}
	rest := r.rest
	digits := 0
	for ; digits < len(rest) && '0' <= rest[digits] && rest[digits] <= '9'; digits++ {
		value = 10*value + uint64(rest[digits]-'0')
	}
	r.rest = rest[digits:]
	if digits == 0 || digits > maxDigits || rest[0] == '0' {
		r.rest = nil
	}
	return value
}

// value returns a copy of any JSON value.
func (r *eventReader) value(prefix string) json.RawMessage {
	found := r.skip(prefix)
	if !found {
		return nil
	}
	s := jsontext.Scanner{JSON: r.rest}
	problem := s.Value(jsontext.MaxDepth)
	if problem != "" {
		r.rest = nil
		return nil
	}
	r.rest = r.rest[s.At:]
	return bytes.Clone(s.JSON[:s.At])
}
