package layertest

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"maps"
	"reflect"
	"strings"

	"github.com/hyroute/hyroute/runtime/frame"
)

// Fields are a JSON object of a trace.
type Fields map[string]any

// Text returns a string field, or "".
func (f Fields) Text(name string) string {
	text, _ := f[name].(string)
	return text
}

// Int returns a number field, or 0.
func (f Fields) Int(name string) int {
	number, _ := f[name].(float64)
	return int(number)
}

// JSON returns a field as JSON text.
func (f Fields) JSON(name string) json.RawMessage { return marshal(f[name]) }

func (f Fields) object(name string) Fields {
	object, _ := f[name].(map[string]any)
	return object
}

func (f Fields) list(name string) []any {
	list, _ := f[name].([]any)
	return list
}

func (f Fields) has(name string) bool {
	_, ok := f[name]
	return ok
}

func marshal(value any) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return text
}

// bindings hold the values of a trace's variables.
type bindings map[string]any

// expand replaces the bound variables in a value.
func (b bindings) expand(value any) any {
	switch v := value.(type) {
	case string:
		if bound, ok := b[v]; ok {
			return bound
		}
	case []any:
		list := make([]any, len(v))
		for i := range v {
			list[i] = b.expand(v[i])
		}
		return list
	case map[string]any:
		object := map[string]any{}
		for name := range v {
			object[name] = b.expand(v[name])
		}
		return object
	}
	return value
}

// attempt keeps what match has bound only if it succeeds.
func (b bindings) attempt(match func(bindings) bool) bool {
	trial := maps.Clone(b)
	if !match(trial) {
		return false
	}
	maps.Copy(b, trial)
	return true
}

func (b bindings) match(pattern, value any) bool {
	switch p := pattern.(type) {
	case map[string]any:
		object, _ := value.(map[string]any)
		for name := range p {
			if !b.match(p[name], object[name]) {
				return false
			}
		}
		return object != nil
	case []any:
		list, _ := value.([]any)
		for i := range min(len(p), len(list)) {
			if !b.match(p[i], list[i]) {
				return false
			}
		}
		return len(p) == len(list)
	case string:
		if strings.HasPrefix(p, "$") {
			if _, bound := b[p]; !bound && value != nil {
				b[p] = value
			}
			return value != nil && reflect.DeepEqual(b[p], value)
		}
	}
	return pattern == value || value == nil && reflect.ValueOf(pattern).IsZero()
}

func (b bindings) matchJSON(pattern any, text []byte) bool {
	var value any
	return json.Unmarshal(text, &value) == nil && b.match(pattern, value)
}

// matchBody reports whether parts describe all of body.
func (b bindings) matchBody(parts []any, body []byte) bool {
	for _, part := range parts {
		ok := false
		object, _ := part.(map[string]any)
		switch p := Fields(object); {
		case p.has("line"):
			var line []byte
			line, body, ok = bytes.Cut(body, []byte("\n"))
			ok = ok && b.matchJSON(p["line"], line)
		case p.has("json"):
			ok = b.matchJSON(p["json"], body)
			body = nil
		case p.has("rest"):
			ok = b.match(p["rest"], string(body))
			body = nil
		case p.has("sized"):
			size, n := frame.Varint(body)
			if ok = n > 0 && size <= uint64(len(body)-n); ok {
				ok = b.matchBody(p.list("sized"), body[n:][:size])
				body = body[n:][size:]
			}
		case p.has("bytes"):
			if ok = p.Int("bytes") <= len(body); ok {
				ok = b.match(p["as"], string(body[:p.Int("bytes")]))
				body = body[p.Int("bytes"):]
			}
		default:
			body, ok = bytes.CutPrefix(body, build([]any{b.expand(part)}))
		}
		if !ok {
			return false
		}
	}
	return len(body) == 0
}

// build returns the bytes of parts, whose variables are expanded.
func build(parts []any) (body []byte) {
	for _, part := range parts {
		switch p := part.(type) {
		case float64:
			body = frame.AppendVarint(body, uint64(p))
		case string:
			body = append(body, p...)
		case map[string]any:
			body = append(body, buildObject(p)...)
		}
	}
	return body
}

func buildObject(p Fields) []byte {
	switch {
	case p.has("line"):
		return append(p.JSON("line"), '\n')
	case p.has("json"):
		return p.JSON("json")
	case p.has("sized"):
		content := build(p.list("sized"))
		return append(frame.AppendVarint(nil, uint64(len(content))), content...)
	case p.has("fill"):
		return bytes.Repeat([]byte("x"), p.Int("fill"))
	case p.has("repeat"):
		return bytes.Repeat(build(p.list("parts")), p.Int("repeat"))
	case p.has("rest"):
		return []byte(p.Text("rest"))
	}
	content, err := hex.DecodeString(p.Text("hex"))
	if err != nil || !p.has("hex") {
		panic("invalid part of a body: " + string(marshal(p)))
	}
	return content
}
