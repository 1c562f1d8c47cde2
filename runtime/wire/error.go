package wire

import "strconv"

// Code is the reason why a line was rejected. Every implementation of the grammar uses the same codes, and the test
// vectors in testdata refer to them.
type Code string

// The reasons for rejecting a line.
const (
	Malformed   Code = "malformed"    // bad syntax: no verb, no "=", two spaces, or no final line feed
	UnknownVerb Code = "unknown-verb" // no such event or effect
	UnknownKey  Code = "unknown-key"  // the verb has no such key
	RepeatedKey Code = "repeated-key" // the key appears twice
	WrongOrder  Code = "wrong-order"  // the key belongs earlier in the line
	MissingKey  Code = "missing-key"  // a required key is missing
	BadValue    Code = "bad-value"    // the value is invalid, or not in its canonical encoding
	BadAddress  Code = "bad-address"  // the value is valid text, but not an address
)

// Error describes invalid input and its location.
type Error struct {
	Line int    // the first line is 1
	Verb string // as written; empty if the line has none
	Key  string // empty if the error is not about a key
	Code Code
	Why  string
}

func (e *Error) Error() string {
	s := "wire: line " + strconv.Itoa(e.Line)
	if e.Verb != "" {
		s += ": " + excerpt([]byte(e.Verb))
	}
	if e.Key != "" {
		s += ": " + excerpt([]byte(e.Key))
	}
	return s + ": " + e.Why
}

// excerpt formats input for an error message. It truncates the input, and quotes it if any byte needs escaping.
// strconv.Quote would add 5 KB of tables to the WebAssembly module.
func excerpt(input []byte) string {
	const most = 64
	cut := input[:min(len(input), most)]
	quoted := false
	b := make([]byte, 0, len(cut)+5)
	for _, c := range cut {
		switch {
		case c <= ' ' || c > '~':
			quoted = true
			b = append(b, '\\', 'x', lowerHex[c>>4], lowerHex[c&15])
		case c == '"' || c == '\\':
			quoted = true
			b = append(b, '\\', c)
		default:
			b = append(b, c)
		}
	}
	text := string(b)
	if quoted {
		text = "\"" + text + "\""
	}
	if len(cut) < len(input) {
		text += "..."
	}
	return text
}
