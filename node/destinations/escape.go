package destinations

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hyroute/hyroute/runtime/address"
)

// foreignWildcards are the wildcards of any common protocol. A pattern must escape one to use it as a literal word, so
// that it cannot do so by mistake.
var foreignWildcards = []string{"+", ">", "*", "#"}

// EscapeName returns any text as one word of the name of a room, queue or topic.
func EscapeName(text string, s address.Syntax) string {
	if isWildcard(text, s) {
		return `\` + text
	}
	separator := string(s.Separator)
	return strings.ReplaceAll(strings.ReplaceAll(text, `\`, `\\`), separator, `\`+separator)
}

// EscapePattern returns the word of a pattern that matches the word EscapeName(text), and no other.
func EscapePattern(text string, s address.Syntax) string { return patternWord(EscapeName(text, s), s) }

// PatternOf escapes a name so that it can be used as a pattern.
func PatternOf(name string, s address.Syntax) string {
	words := s.Split(name)
	for i, word := range words {
		words[i] = patternWord(word, s)
	}
	return strings.Join(words, string(s.Separator))
}

func isWildcard(word string, s address.Syntax) bool {
	return word == string(s.One) || word == string(s.Any)
}

// isReserved reports whether a character of a word needs a backslash in a pattern, but not in a name.
func isReserved(c rune, s address.Syntax) bool {
	return c == rune(s.One) || c == rune(s.Any) || c == '/' && s.Separator != '/'
}

// patternWord is the inverse of readWord.
func patternWord(word string, s address.Syntax) string {
	switch {
	case isWildcard(strings.TrimPrefix(word, `\`), s):
		return word
	case slices.Contains(foreignWildcards, word):
		return `\` + word
	}
	var b strings.Builder
	for i := 0; i < len(word); {
		c, size := utf8.DecodeRuneInString(word[i:])
		atEdge := i == 0 || i+size == len(word)
		if isReserved(c, s) || atEdge && unicode.IsSpace(c) {
			b.WriteByte('\\')
		}
		b.WriteString(word[i : i+size])
		i += size
	}
	return b.String()
}

// unescapeReserved removes the backslash before each reserved character. bare lists those that have none.
func unescapeReserved(word string, s address.Syntax) (plain, bare string) {
	b := make([]byte, 0, len(word))
	for i := range len(word) {
		switch {
		case !isReserved(rune(word[i]), s):
		case i > 0 && word[i-1] == '\\':
			b = b[:len(b)-1]
		default:
			bare += word[i : i+1]
		}
		b = append(b, word[i])
	}
	return string(b), bare
}

// unescapeEdges removes the backslash before white space that begins or ends a word.
func unescapeEdges(word string) string {
	if endsInEscapedSpace(word) {
		i := strings.LastIndexByte(word, '\\')
		word = word[:i] + word[i+1:]
	}
	rest, escaped := strings.CutPrefix(word, `\`)
	if first, _ := utf8.DecodeRuneInString(rest); escaped && unicode.IsSpace(first) {
		return rest
	}
	return word
}

func endsInEscapedSpace(word string) bool {
	last, size := utf8.DecodeLastRuneInString(word)
	before := word[:len(word)-size]
	backslashes := len(before) - len(strings.TrimRight(before, `\`))
	return unicode.IsSpace(last) && backslashes%2 == 1
}
