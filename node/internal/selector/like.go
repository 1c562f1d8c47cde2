package selector

import "unicode/utf8"

// A pattern is the operand of LIKE, with its wildcards replaced by two bytes that UTF-8 never uses.
type pattern string

const (
	anyCharacter      = 0xfe
	anySequence       = 0xff
	noEscape     rune = -1
)

func compilePattern(source string, escape rune) (p pattern, ok bool) {
	var out []byte
	escaped := false
	for _, r := range source {
		switch {
		case escaped:
			out = utf8.AppendRune(out, r)
			escaped = false
		case r == escape:
			escaped = true
		case r == '_':
			out = append(out, anyCharacter)
		case r == '%':
			out = append(out, anySequence)
		default:
			out = utf8.AppendRune(out, r)
		}
	}
	return pattern(out), !escaped
}

// matches reports whether s matches the pattern. It backtracks only to the latest %, so it is at worst quadratic. Each
// step decrements work, and matches returns false when that runs out.
func (p pattern) matches(s string, work *int) bool {
	var retryPattern pattern
	var retryText string
	for ; *work >= 0; *work-- {
		switch {
		case p != "" && p[0] == anySequence:
			p = p[1:]
			if p == "" {
				return true
			}
			retryPattern = p
			retryText = s
		case s == "":
			return p == ""
		case p != "" && p[0] == anyCharacter:
			p = p[1:]
			s = skipCharacter(s)
		case p != "" && p[0] == s[0]:
			p = p[1:]
			s = s[1:]
		case retryText == "":
			return false
		default:
			retryText = skipCharacter(retryText)
			p = retryPattern
			s = retryText
		}
	}
	return false
}

func skipCharacter(s string) string {
	_, size := utf8.DecodeRuneInString(s)
	return s[size:]
}
