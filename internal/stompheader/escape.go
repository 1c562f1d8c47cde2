// Package stompheader escapes and unescapes the headers of STOMP frames.
package stompheader

import (
	"errors"
	"strconv"
	"strings"
)

// ErrEscape reports a backslash that begins none of the version's escapes.
var ErrEscape = errors.New("stomp: invalid backslash escape in a header")

// Version is a STOMP protocol version: 10, 11 or 12.
type Version int

// The supported protocol versions.
const (
	V10 Version = 10
	V11 Version = 11
	V12 Version = 12
)

func (v Version) String() string { return "1." + strconv.Itoa(int(v-V10)) }

// Unescape decodes a header's key or value. STOMP 1.2 has the escapes \r, \n, \c and \\; 1.1 lacks \r; 1.0 has none.
func Unescape(v Version, s string) (string, error) {
	i := strings.IndexByte(s, '\\')
	if i < 0 || v == V10 {
		return s, nil
	}
	b := append(make([]byte, 0, len(s)), s[:i]...)
	for ; i < len(s); i++ {
		if s[i] != '\\' {
			b = append(b, s[i])
			continue
		}
		i++
		switch {
		case i < len(s) && s[i] == 'n':
			b = append(b, '\n')
		case i < len(s) && s[i] == 'c':
			b = append(b, ':')
		case i < len(s) && s[i] == '\\':
			b = append(b, '\\')
		case i < len(s) && s[i] == 'r' && v == V12:
			b = append(b, '\r')
		default:
			return "", ErrEscape
		}
	}
	return string(b), nil
}

// AppendEscaped appends a header's key or value. STOMP 1.0 has no escapes, so line breaks are dropped there.
func AppendEscaped(b []byte, v Version, s string) []byte {
	if strings.IndexByte(s, '\\') < 0 && strings.IndexByte(s, ':') < 0 && strings.IndexByte(s, '\n') < 0 &&
		strings.IndexByte(s, '\r') < 0 {
		return append(b, s...)
	}
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case v == V10 && (c == '\n' || c == '\r'):
		case v == V10:
			b = append(b, c)
		case c == '\n':
			b = append(b, `\n`...)
		case c == ':':
			b = append(b, `\c`...)
		case c == '\\':
			b = append(b, `\\`...)
		case c == '\r' && v == V12:
			b = append(b, `\r`...)
		default:
			b = append(b, c)
		}
	}
	return b
}
