package jsontext

import (
	"unicode/utf16"
	"unicode/utf8"
)

func hexDigit(c byte) (rune, bool) {
	switch {
	case c >= '0' && c <= '9':
		return rune(c - '0'), true
	case c >= 'a' && c <= 'f':
		return rune(c-'a') + 10, true
	case c >= 'A' && c <= 'F':
		return rune(c-'A') + 10, true
	}
	return 0, false
}

// Bytes returns the decoded string. An unpaired surrogate becomes U+FFFD. If the token has no escapes, the result
// shares memory with the input.
func (t Token) Bytes() []byte {
	if !t.escapes {
		return t.raw
	}
	out := make([]byte, 0, len(t.raw))
	for i := 0; i < len(t.raw); i++ {
		if t.raw[i] != '\\' {
			out = append(out, t.raw[i])
			continue
		}
		i++
		switch c := t.raw[i]; c {
		case 'b':
			out = append(out, '\b')
		case 'f':
			out = append(out, '\f')
		case 'n':
			out = append(out, '\n')
		case 'r':
			out = append(out, '\r')
		case 't':
			out = append(out, '\t')
		case 'u':
			r := unit(t.raw[i+1:])
			i += 4
			if utf16.IsSurrogate(r) {
				pair := utf8.RuneError
				if next := t.raw[i+1:]; len(next) >= 6 && next[0] == '\\' && next[1] == 'u' {
					pair = utf16.DecodeRune(r, unit(next[2:]))
				}
				r = pair
				if r != utf8.RuneError {
					i += 6
				}
			}
			out = utf8.AppendRune(out, r)
		default:
			out = append(out, c)
		}
	}
	return out
}

// unit decodes four hexadecimal digits that the scanner has already validated.
func unit(b []byte) rune {
	var r rune
	for _, c := range b[:4] {
		digit, _ := hexDigit(c)
		r = r<<4 | digit
	}
	return r
}
