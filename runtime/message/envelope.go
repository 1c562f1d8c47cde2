package message

import "strconv"

// MaxID is the largest message ID: the largest integer that every JSON parser represents exactly.
const MaxID = 1<<53 - 1

// An Envelope is a message in the JSON protocol between a runtime and its node.
type Envelope struct {
	ID   uint64
	Type Type
	From string // not parsed or canonicalized
	To   string // not parsed or canonicalized
	Body []byte // one JSON object, or empty; shares memory with the input of Parse
	User string // the sender's verified user, as a node reports it; Append omits it, so it is never passed on
	Info string // the JSON of that user's claim info, or empty; Append omits it too
}

// An Error says which field of a message is invalid, and why. Field is "json" if the error is not in a particular
// field.
type Error struct{ Field, Problem string }

func (e *Error) Error() string { return "message: " + e.Field + ": " + e.Problem }

// Append appends e as JSON, with the type's name in lower case. The body must already be JSON.
func (e *Envelope) Append(b []byte) []byte {
	b = append(b, `{"id":`...)
	b = strconv.AppendUint(b, e.ID, 10)
	b = append(b, `,"type":"`...)
	b = append(b, e.Type.String()...)
	b = append(b, `","from":`...)
	b = AppendString(b, e.From)
	b = append(b, `,"to":`...)
	b = AppendString(b, e.To)
	if len(e.Body) > 0 {
		b = append(b, `,"body":`...)
		b = append(b, e.Body...)
	}
	return append(b, '}')
}
