package host

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/fxamacker/cbor/v2"

	"github.com/hyroute/hyroute/host/internal/cborvalue"
	"github.com/hyroute/hyroute/runtime/message"
)

// CBOR sends Value as CBOR instead of JSON. A JavaScript receiver then gets a nested []byte as Uint8Array, a big.Int
// as BigInt, a map with non-string keys as Map, and NaN as NaN. Struct fields use their cbor or json tags.
type CBOR struct{ Value any }

// RawCBOR is an encoded CBOR value, which is sent unchanged.
type RawCBOR []byte

var errNestedCBOR = errors.New("CBOR cannot be nested in JSON; wrap the whole value in host.CBOR")

// MarshalJSON always fails, because the value would arrive changed.
func (CBOR) MarshalJSON() ([]byte, error) { return nil, errNestedCBOR }

// MarshalJSON always fails, because the value would arrive changed.
func (RawCBOR) MarshalJSON() ([]byte, error) { return nil, errNestedCBOR }

// MarshalCBOR encodes Value.
func (c CBOR) MarshalCBOR() ([]byte, error) {
	// The encoder would overflow the stack on a cycle.
	if err := findUnsupported(c.Value, message.CBOR); err != nil {
		return nil, err
	}
	return cborvalue.Marshal(c.Value)
}

// MarshalCBOR returns c if it is well-formed.
func (c RawCBOR) MarshalCBOR() ([]byte, error) { return c, cborvalue.Check(c) }

// encode returns the wire form of a value. If a field will arrive altered, encode succeeds and reports a Problem, once
// for each type of value and kind of alteration.
func (r *Runtime) encode(value any) (message.Form, []byte, error) {
	form, body, err := encode(value)
	if altered, ok := errors.AsType[*alteredField](err); ok {
		r.watchers.warnOnce(fmt.Sprintf("%T %s", value, altered.problem), "sent incompletely: "+altered.Error())
		return form, body, nil
	}
	return form, body, err
}

// encode returns the wire form of a value. The body may share memory with the value. If the error wraps an
// *alteredField, the body is valid and holds the rest of the value.
func encode(value any) (form message.Form, body []byte, err error) {
	switch v := value.(type) {
	case string:
		form = message.Text
		body = []byte(v)
		if !utf8.ValidString(v) {
			err = errors.New("the string is not valid UTF-8; send it as []byte")
		}
	case []byte:
		form = message.Bytes
		body = v
	case json.RawMessage:
		form = message.JSON
		body = v
	case CBOR, RawCBOR:
		form = message.CBOR
		body, err = v.(cbor.Marshaler).MarshalCBOR()
	default:
		form = message.JSON
		body, err = encodeJSON(value)
		if _, altered := errors.AsType[*alteredField](err); altered {
			body, err = encodeJSON(new(errorReplacer).copy(reflect.ValueOf(value)).Interface())
		}
	}
	if err != nil {
		return form, body, &Error{Code: UnsupportedPayload, Err: err}
	}
	return form, body, nil
}

func encodeJSON(value any) ([]byte, error) {
	body, err := json.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, location(value))
	}
	return markFloats(value, body), findLoss(value, body)
}

// location names the field that encoding/json failed on, which its errors do not.
func location(value any) string {
	if err := findUnsupported(value, message.JSON); err != nil {
		return " (" + err.Error() + ")"
	}
	return ""
}

// These texts describe losses that encoding/json does not report.
const (
	invalidText = "is not valid UTF-8; send it as []byte"
	opaqueError = "is an error without exported fields; send its Error() text"
)

// alteredField is a part of a value that encoding/json emptied or altered.
type alteredField struct{ path, problem string }

func (f *alteredField) Error() string {
	return fmt.Sprintf("value%.*s %s", maxFieldPath, f.path, f.problem)
}

// findLoss names the field that encoding/json silently emptied or altered in body, or returns nil.
func findLoss(value any, body []byte) error {
	if !bytes.Contains(body, []byte("{}")) && !bytes.Contains(body, []byte(`\ufffd`)) &&
		!bytes.Contains(body, []byte("\ufffd")) {
		return nil
	}
	v := reflect.ValueOf(value)
	switch path, problem := inspect(v, message.JSON, 0); {
	case problem == opaqueError && path == "": // nothing at all would arrive
		return errors.New("value " + problem)
	case problem == opaqueError, problem == invalidText:
		return &alteredField{path, problem}
	}
	// Only a top-level struct without exported fields is an error. Nested ones, such as a mutex, are usually not meant
	// to be sent.
	v = reflect.Indirect(v)
	if isOpaque(v) && !encodesItself(v.Type(), message.JSON) {
		return fmt.Errorf("value of type %T has no exported fields", value)
	}
	return nil
}

// isOpaque reports whether v is a struct that has fields, all of them hidden from encoders.
func isOpaque(v reflect.Value) bool {
	if v.Kind() != reflect.Struct {
		return false
	}
	for field := range v.Type().Fields() {
		if field.IsExported() || field.Anonymous {
			return false
		}
	}
	return v.NumField() > 0
}

const (
	maxValueDepth = 1000
	maxFieldPath  = 200 // bytes in an error text
)

// findUnsupported returns an error that names the first field of value that form cannot hold, or nil.
func findUnsupported(value any, form message.Form) error {
	if path, problem := inspect(reflect.ValueOf(value), form, 0); problem != "" {
		return fmt.Errorf("value%.*s %s", maxFieldPath, path, problem)
	}
	return nil
}

// inspect searches v for the first part that form cannot hold unchanged. It returns the path to that part and a
// description of the problem, which is empty if there is none.
func inspect(v reflect.Value, form message.Form, depth int) (path, problem string) {
	if depth > maxValueDepth {
		return "", "is cyclic or nested too deeply"
	}
	if !v.IsValid() || encodesItself(v.Type(), form) {
		return "", ""
	}
	switch v.Kind() {
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		return "", "has the unsupported type " + v.Type().String()
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return "", invalidText
		}
	case reflect.Float32, reflect.Float64:
		if form == message.JSON && (math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0)) {
			return "", "needs host.CBOR"
		}
	case reflect.Pointer, reflect.Interface:
		return inspect(v.Elem(), form, depth+1)
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			path, problem = inspect(v.Index(i), form, depth+1)
			if problem != "" {
				return fmt.Sprintf("[%d]%s", i, path), problem
			}
		}
	case reflect.Map:
		return inspectMap(v, form, depth)
	case reflect.Struct:
		if isOpaque(v) && reflect.PointerTo(v.Type()).Implements(reflect.TypeFor[error]()) {
			return "", opaqueError
		}
		return inspectStruct(v, form, depth)
	}
	return "", ""
}

func inspectMap(v reflect.Value, form message.Form, depth int) (path, problem string) {
	if form == message.JSON && !isJSONKey(v.Type().Key()) {
		return "", "has keys that need host.CBOR"
	}
	for key, element := range v.Seq2() {
		_, problem = inspect(key, form, depth+1)
		if problem != "" {
			return "[key]", problem
		}
		path, problem = inspect(element, form, depth+1)
		if problem != "" {
			return fmt.Sprintf(".%v%s", key, path), problem
		}
	}
	return "", ""
}

// isJSONKey reports whether encoding/json takes map keys of type t in every supported release of Go.
func isJSONKey(t reflect.Type) bool {
	zero := reflect.Zero(t)
	isText := t.Kind() == reflect.String || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
	return isText || zero.CanInt() || zero.CanUint()
}

func inspectStruct(v reflect.Value, form message.Form, depth int) (path, problem string) {
	for field, element := range v.Fields() {
		tag := field.Tag.Get("json")
		if form == message.CBOR {
			tag = cmp.Or(field.Tag.Get("cbor"), tag)
		}
		if tag == "-" || !field.IsExported() && !field.Anonymous {
			continue
		}
		path, problem = inspect(element, form, depth+1)
		if problem != "" {
			name, _, _ := strings.Cut(tag, ",")
			return "." + cmp.Or(name, field.Name) + path, problem
		}
	}
	return "", ""
}

func encodesItself(t reflect.Type, form message.Form) bool {
	if t == reflect.TypeFor[CBOR]() || t == reflect.TypeFor[cbor.Tag]() {
		return false // these only wrap another value
	}
	t = reflect.PointerTo(t)
	if form == message.CBOR {
		return t.Implements(reflect.TypeFor[cbor.Marshaler]()) ||
			t.Implements(reflect.TypeFor[encoding.BinaryMarshaler]())
	}
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

// cborAsJSON decodes a CBOR body as json.Unmarshal would decode its JSON rendering.
func cborAsJSON(body []byte, v any) error {
	text, err := cborvalue.ToJSON(body)
	if err != nil {
		return &Error{Code: UnsupportedPayload, Err: err}
	}
	return json.Unmarshal(text, v)
}

// cborAsText renders a CBOR body as JSON, or returns it unchanged if it cannot be decoded.
func cborAsText(body []byte) string {
	if text, err := cborvalue.ToJSON(body); err == nil {
		return string(text)
	}
	return string(body)
}

// rawValue returns the value that encode turns into this form and body.
func rawValue(form message.Form, body []byte) any {
	switch form {
	case message.Text:
		return string(body)
	case message.JSON:
		return json.RawMessage(body)
	case message.CBOR:
		return RawCBOR(body)
	}
	return body
}
