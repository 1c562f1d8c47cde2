package roomwire

import (
	"bytes"
	"encoding/json"
	"strconv"
	"unicode/utf8"

	"github.com/hyroute/hyroute/runtime/jsontext"
)

// unusual is the problem of an event that only json.Unmarshal reads.
const unusual = "unusual"

// readEvent decodes an event. Every member reads one for each other member, and json.Unmarshal would take most of the
// time of joining a large room. So the usual forms of Present and Left are read in one pass.
func readEvent(text []byte) (*Event, error) {
	r := eventReader{Scanner: jsontext.Scanner{JSON: text}, event: new(Event)}
	if r.Peek() == '{' && utf8.Valid(text) {
		problem := r.Container(jsontext.MaxDepth, '}', r.field)
		if problem == "" && r.At == len(text) {
			return r.event, nil
		}
	}
	*r.event = Event{}
	return r.event, json.Unmarshal(text, r.event)
}

// The methods of an eventReader return a problem, or "" on success.
type eventReader struct {
	jsontext.Scanner
	event *Event
}

func (r *eventReader) field(depth int) (problem string) {
	key, problem := r.Key()
	if problem != "" {
		return problem
	}
	switch e := r.event; string(key.Bytes()) {
	case "type":
		return r.text(&e.Type)
	case "id":
		return r.text(&e.ID)
	case "address":
		return r.text(&e.Address)
	case "user":
		return r.text(&e.User)
	case "reason":
		return r.text(&e.Reason)
	case "number":
		return r.number(&e.Number)
	case "state":
		start := r.At
		problem = r.Value(depth)
		e.State = bytes.Clone(r.JSON[start:r.At])
		return problem
	}
	return unusual
}

func (r *eventReader) text(value *string) (problem string) {
	if r.Peek() != '"' {
		return unusual
	}
	token, problem := r.Text()
	*value = string(token.Bytes())
	return problem
}

func (r *eventReader) number(value *uint64) (problem string) {
	start := r.At
	problem = r.Value(0)
	number, err := strconv.ParseUint(string(r.JSON[start:r.At]), 10, 64)
	if err != nil {
		return unusual
	}
	*value = number
	return problem
}
