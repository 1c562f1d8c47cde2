package refusal

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/hyroute/hyroute/runtime/message"
)

// An Error is an answer with a status code other than 200.
type Error struct {
	Code int
	Name string // a stable code for programs; may be empty
	Desc string
}

func (e *Error) Error() string { return strconv.Itoa(e.Code) + " " + e.Desc }

// New returns a refusal with a status code and a description.
func New(code int, desc string) *Error { return &Error{Code: code, Desc: desc} }

// OverLimit returns a refusal for an exceeded limit. The text of cause should name the limit.
func OverLimit(code int, cause error) *Error {
	return &Error{Code: code, Name: "limit", Desc: cause.Error()}
}

// TooManyNames refuses a name or an allocation beyond a runtime's limit.
func TooManyNames(code, limit int) *Error {
	return OverLimit(code, fmt.Errorf("too many names: a runtime may have at most %d (limits.names)", limit))
}

// Body returns the refusal as the JSON body of an answer. more holds further JSON members, each preceded by a comma.
func (e *Error) Body(more string) []byte {
	b := append(make([]byte, 0, 64+2*len(e.Desc)), `{"code":`...)
	b = strconv.AppendInt(b, int64(e.Code), 10)
	b = message.AppendString(append(b, `,"desc":`...), e.Desc)
	b = message.AppendString(append(b, `,"description":`...), e.Desc)
	if e.Name != "" {
		b = message.AppendString(append(b, `,"error":`...), e.Name)
	}
	return append(append(b, more...), '}')
}

// Cause returns the text of an error without its "package: " prefix. The error must have such a prefix.
func Cause(err error) string {
	_, text, _ := strings.Cut(err.Error(), ": ")
	return text
}

// WrongField returns a refusal that says which field of a body could not be decoded.
func WrongField(err error) *Error {
	if t, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && t.Field != "" {
		return New(400, "body."+t.Field+": cannot be a "+t.Value)
	}
	return New(400, "body: "+err.Error())
}

// BadField refuses a field that another package could not parse.
func BadField(field string, err error) *Error { return New(400, field+": "+Cause(err)) }

// EngineFailed reports a failure of the storage or the bus.
func EngineFailed(err error) *Error { return New(500, "engine: "+err.Error()) }
