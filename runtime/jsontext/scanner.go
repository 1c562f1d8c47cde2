package jsontext

import (
	"strconv"
	"unicode/utf8"
)

// MaxDepth is the maximum nesting depth of objects and arrays, counting the outermost one.
const MaxDepth = 128

// Valid reports whether b is one JSON value (RFC 8259) in UTF-8, nested no deeper than MaxDepth.
func Valid(b []byte) bool {
	if !utf8.Valid(b) {
		return false
	}
	s := Scanner{JSON: b}
	s.Space()
	if s.Value(MaxDepth) != "" {
		return false
	}
	s.Space()
	return s.At == len(b)
}

// Scanner makes one pass over JSON. Its scanning methods return a description of the syntax error, or "" on success.
// After an error, At is the error's offset.
type Scanner struct {
	JSON []byte
	At   int
}

const problemEnd = "unexpected end of input"

// Where formats the current offset for an error message.
func (s *Scanner) Where() string { return " (byte " + strconv.Itoa(s.At) + ")" }

// Unexpected returns an error text that says what was wanted and which character is at the current offset.
func (s *Scanner) Unexpected(wanted string) string {
	if s.At >= len(s.JSON) {
		return problemEnd
	}
	size := 1
	for s.At+size < len(s.JSON) && !utf8.RuneStart(s.JSON[s.At+size]) {
		size++
	}
	return "expected " + wanted + ", got " + Quote(string(s.JSON[s.At:s.At+size]))
}

// Quote quotes text for an error message, escaped to ASCII and truncated if long. strconv.Quote would add its table of
// printable characters to the WebAssembly module.
func Quote(text string) string {
	const most = 40
	b := []byte{'"'}
	for i := 0; i < len(text) && i < most; i++ {
		switch c := text[i]; {
		case c == '"' || c == '\\':
			b = append(b, '\\', c)
		case c < ' ' || c > '~':
			b = append(b, '\\', 'x', hexDigits[c>>4], hexDigits[c&15])
		default:
			b = append(b, c)
		}
	}
	b = append(b, '"')
	if len(text) > most {
		b = append(b, "..."...)
	}
	return string(b)
}

const hexDigits = "0123456789abcdef"

// Peek returns the current byte, or 0 at the end of the input.
func (s *Scanner) Peek() byte {
	if s.At < len(s.JSON) {
		return s.JSON[s.At]
	}
	return 0
}

// Space skips white space.
func (s *Scanner) Space() {
	for s.At < len(s.JSON) {
		switch s.JSON[s.At] {
		case ' ', '\t', '\n', '\r':
			s.At++
		default:
			return
		}
	}
}

// Value skips one value. depth is the number of nesting levels still allowed.
func (s *Scanner) Value(depth int) string {
	switch c := s.Peek(); {
	case c == '"':
		_, problem := s.Text()
		return problem
	case c == '{':
		return s.Container(depth, '}', s.member)
	case c == '[':
		return s.Container(depth, ']', s.Value)
	case c == '-' || c >= '0' && c <= '9':
		return s.number()
	case c == 't':
		return s.word("true")
	case c == 'f':
		return s.word("false")
	case c == 'n':
		return s.word("null")
	}
	return s.Unexpected("a value")
}

func (s *Scanner) word(w string) string {
	for i := range len(w) {
		if s.Peek() != w[i] {
			return s.Unexpected(w)
		}
		s.At++
	}
	return ""
}

// Container scans an object or array that closes with the byte end. It calls item to scan each member or element.
func (s *Scanner) Container(depth int, end byte, item func(int) string) string {
	if depth == 0 {
		return "deeper than " + strconv.Itoa(MaxDepth)
	}
	s.At++
	s.Space()
	if s.Peek() == end {
		s.At++
		return ""
	}
	for {
		s.Space()
		if problem := item(depth - 1); problem != "" {
			return problem
		}
		s.Space()
		switch s.Peek() {
		case ',':
			s.At++
		case end:
			s.At++
			return ""
		default:
			return s.Unexpected("a comma or " + string(rune(end)))
		}
	}
}

func (s *Scanner) member(depth int) string {
	if _, problem := s.Key(); problem != "" {
		return problem
	}
	return s.Value(depth)
}

// Key scans an object key and the colon after it.
func (s *Scanner) Key() (Token, string) {
	if s.Peek() != '"' {
		return Token{}, s.Unexpected("a key")
	}
	key, problem := s.Text()
	if problem != "" {
		return key, problem
	}
	s.Space()
	if s.Peek() != ':' {
		return key, s.Unexpected("a colon")
	}
	s.At++
	s.Space()
	return key, ""
}

// Token is a JSON string without its quotes, with its escapes not yet decoded.
type Token struct {
	raw     []byte
	escapes bool
}

// Text scans a string. The current byte must be the opening quote.
func (s *Scanner) Text() (Token, string) {
	s.At++
	start := s.At
	escapes := false
	for s.At < len(s.JSON) {
		switch c := s.JSON[s.At]; {
		case c == '"':
			t := Token{raw: s.JSON[start:s.At], escapes: escapes}
			s.At++
			return t, ""
		case c == '\\':
			escapes = true
			if problem := s.escape(); problem != "" {
				return Token{}, problem
			}
		case c < ' ':
			return Token{}, "a control character in a string"
		default:
			s.At++
		}
	}
	return Token{}, problemEnd
}

func (s *Scanner) escape() string {
	s.At++
	switch s.Peek() {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		s.At++
		return ""
	case 'u':
		s.At++
		for range 4 {
			if _, ok := hexDigit(s.Peek()); !ok {
				return s.Unexpected("a hexadecimal digit")
			}
			s.At++
		}
		return ""
	}
	return s.Unexpected("an escape")
}

func (s *Scanner) number() string {
	if s.Peek() == '-' {
		s.At++
	}
	if s.Peek() == '0' {
		s.At++
	} else if problem := s.digits(); problem != "" {
		return problem
	}
	if s.Peek() == '.' {
		s.At++
		if problem := s.digits(); problem != "" {
			return problem
		}
	}
	if c := s.Peek(); c == 'e' || c == 'E' {
		s.At++
		if c := s.Peek(); c == '+' || c == '-' {
			s.At++
		}
		return s.digits()
	}
	return ""
}

func (s *Scanner) digits() string {
	start := s.At
	for c := s.Peek(); c >= '0' && c <= '9'; c = s.Peek() {
		s.At++
	}
	if s.At == start {
		return s.Unexpected("a digit")
	}
	return ""
}
