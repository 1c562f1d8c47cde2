package jsontext

import (
	"strconv"
	"unicode/utf8"
)

// Kind is the JSON type of a Value.
type Kind uint8

// The kinds of values.
const (
	Null Kind = iota
	Bool
	Number
	String
	Array
	Object
)

var kindNames = [...]string{"null", "true or false", "a number", "a string", "a list", "an object"}

// String returns the name of the kind for error messages.
func (k Kind) String() string { return kindNames[k] }

// Value is a parsed JSON value.
type Value struct {
	Kind   Kind
	Text   string   // the decoded String, or the source text of another scalar
	Items  []*Value // elements of an Array, or member values of an Object
	Keys   []string // keys of an Object, parallel to Items
	Offset int      // position of the value's first byte in the input
}

// Parse parses a text that consists of one value, and rejects duplicate keys. problem is empty on success, and
// otherwise says what is wrong and where.
func Parse(b []byte) (v *Value, problem string) {
	if !utf8.Valid(b) {
		return nil, "not UTF-8"
	}
	v = &Value{}
	r := reader{Scanner{JSON: b}}
	r.Space()
	problem = r.read(v, MaxDepth)
	if problem == "" {
		r.Space()
		if r.At < len(b) {
			problem = "unexpected text after the value"
		}
	}
	if problem != "" {
		return nil, problem + r.hint() + Position(b, r.At)
	}
	return v, ""
}

// Position describes a byte offset for an error message: " (line 3, column 7)".
func Position(b []byte, offset int) string {
	line := 1
	column := 1
	for _, c := range b[:offset] {
		if c == '\n' {
			line++
			column = 1
		} else if utf8.RuneStart(c) {
			column++
		}
	}
	return " (line " + strconv.Itoa(line) + ", column " + strconv.Itoa(column) + ")"
}

type reader struct{ Scanner }

// hint names the usual cause of a syntax error in hand-written JSON.
func (r *reader) hint() string {
	switch c, _ := utf8.DecodeRune(r.JSON[r.At:]); c {
	case '/', '#':
		return "; JSON does not allow comments"
	case '\'', '“', '”':
		return "; JSON needs straight double quotes"
	case '}', ']':
		i := r.At
		for i > 0 && r.JSON[i-1] <= ' ' {
			i--
		}
		if i > 0 && r.JSON[i-1] == ',' {
			return "; JSON does not allow a trailing comma"
		}
	}
	return ""
}

func (r *reader) read(v *Value, depth int) (problem string) {
	start := r.At
	v.Offset = start
	switch r.Peek() {
	case '"':
		token, problem := r.Text()
		v.Kind = String
		v.Text = string(token.Bytes())
		return problem
	case '[':
		v.Kind = Array
		return r.Container(depth, ']', func(depth int) string { return r.item(v, depth) })
	case '{':
		v.Kind = Object
		return r.Container(depth, '}', func(depth int) string {
			token, problem := r.Key()
			if problem != "" {
				return problem
			}
			key := string(token.Bytes())
			for _, other := range v.Keys {
				if other == key {
					return "duplicate key " + Quote(key)
				}
			}
			v.Keys = append(v.Keys, key)
			return r.item(v, depth)
		})
	case 't', 'f':
		v.Kind = Bool
	case 'n':
	default:
		v.Kind = Number
	}
	problem = r.Value(depth)
	v.Text = string(r.JSON[start:r.At])
	return problem
}

func (r *reader) item(v *Value, depth int) string {
	item := &Value{}
	v.Items = append(v.Items, item)
	return r.read(item, depth)
}

// Member returns the value for a key of an Object, or nil if there is none.
func (v *Value) Member(key string) *Value {
	for i, k := range v.Keys {
		if k == key {
			return v.Items[i]
		}
	}
	return nil
}
