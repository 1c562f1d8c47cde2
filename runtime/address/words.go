package address

import "strings"

// Syntax defines destination names: words joined by a separator. In a pattern, a word may be a wildcard. A backslash
// escapes a separator or backslash within a word, and a literal word that looks like a wildcard. Each list of words
// therefore has exactly one canonical text.
type Syntax struct {
	Separator byte
	One       byte // wildcard for exactly one word
	Any       byte // wildcard for zero or more words
}

// DefaultSyntax is the syntax of names such as news.europe.sport, news.*.sport and news.#.
var DefaultSyntax = Syntax{'.', '*', '#'}

// isWildcard reports whether a word, in its escaped form, is a wildcard.
func (s Syntax) isWildcard(word string) bool {
	return len(word) == 1 && (word[0] == s.One || word[0] == s.Any)
}

// next splits off the first word of name. more reports whether another word follows.
func (s Syntax) next(name string) (word, rest string, more bool) {
	for i := 0; i < len(name); i++ {
		switch name[i] {
		case s.Separator:
			return name[:i], name[i+1:], true
		case '\\':
			if i+1 < len(name) && (name[i+1] == s.Separator || name[i+1] == '\\') {
				i++
			}
		}
	}
	return name, "", false
}

// Split returns the words of a name, still escaped.
func (s Syntax) Split(name string) []string {
	words := make([]string, 0, 8)
	for more := true; more; {
		var word string
		word, name, more = s.next(name)
		words = append(words, word)
	}
	return words
}

// canonical returns the canonical form of a name, in which a backslash that escapes nothing is doubled. pattern reports
// whether the name contains a wildcard.
func (s Syntax) canonical(text string) (name string, pattern bool) {
	if strings.IndexByte(text, '\\') < 0 {
		return text, s.hasWildcard(text)
	}
	var b []byte
	unchanged := true
	for rest, more := text, true; more; {
		var word string
		word, rest, more = s.next(rest)
		pattern = pattern || s.isWildcard(word)
		kept := strings.IndexByte(word, '\\') < 0 || s.validEscapes(word)
		if unchanged && !kept {
			unchanged = false
			b = append(b, text[:len(text)-len(rest)-len(word)-btoi(more)]...)
		}
		if unchanged {
			continue
		}
		if kept {
			b = append(b, word...)
		} else {
			b = s.appendCanonical(b, word)
		}
		if more {
			b = append(b, s.Separator)
		}
	}
	if unchanged {
		return text, pattern
	}
	return string(b), pattern
}

// hasWildcard reports whether a name without backslashes contains a wildcard.
func (s Syntax) hasWildcard(name string) bool {
	for i := 0; i < len(name); i++ {
		if c := name[i]; (c == s.One || c == s.Any) && (i == 0 || name[i-1] == s.Separator) &&
			(i+1 == len(name) || name[i+1] == s.Separator) {
			return true
		}
	}
	return false
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// validEscapes reports whether every backslash in word is part of a valid escape.
func (s Syntax) validEscapes(word string) bool {
	if len(word) == 2 && s.isWildcard(word[1:]) {
		return true
	}
	for i := 0; i < len(word); i++ {
		if word[i] == '\\' {
			i++
			if i == len(word) || word[i] != '\\' && word[i] != s.Separator {
				return false
			}
		}
	}
	return true
}

// appendCanonical appends word, and doubles each backslash that escapes nothing.
func (s Syntax) appendCanonical(b []byte, word string) []byte {
	for i := 0; i < len(word); i++ {
		if word[i] != '\\' {
			b = append(b, word[i])
			continue
		}
		b = append(b, '\\')
		if i+1 < len(word) && (word[i+1] == '\\' || word[i+1] == s.Separator) {
			i++
			b = append(b, word[i])
		} else {
			b = append(b, '\\')
		}
	}
	return b
}

// appendLiteral appends word, escaped so that none of its characters has a special meaning.
func (s Syntax) appendLiteral(b []byte, word string) []byte {
	if s.isWildcard(word) {
		return append(b, '\\', word[0])
	}
	for i := 0; i < len(word); i++ {
		if c := word[i]; c == '\\' || c == s.Separator {
			b = append(b, '\\')
		}
		b = append(b, word[i])
	}
	return b
}

// literal removes the escapes from a word of a canonical name.
func (s Syntax) literal(word string) string {
	if strings.IndexByte(word, '\\') < 0 {
		return word
	}
	if len(word) == 2 && s.isWildcard(word[1:]) {
		return word[1:]
	}
	b := make([]byte, 0, len(word))
	for i := 0; i < len(word); i++ {
		if word[i] == '\\' {
			i++
		}
		b = append(b, word[i])
	}
	return string(b)
}

// Hidden reports whether name begins with $. A pattern matches such a name only if it spells out the first word
// (MQTT-4.7.2-1, applied to all protocols).
func Hidden(name string) bool { return name != "" && name[0] == '$' }

// HiddenWords returns how many of a name's first words a pattern must spell out in order to match it: one if the name
// is Hidden, and two under $SYS.events, so that a permission for $SYS.# does not reveal the node's events.
func (s Syntax) HiddenWords(name string) int {
	if !Hidden(name) {
		return 0
	}
	first, rest, _ := s.next(name)
	second, _, _ := s.next(rest)
	return 1 + btoi(first == "$SYS" && second == "events")
}

// Match reports whether pattern matches name.
func (s Syntax) Match(pattern, name string) bool { return s.match(pattern, name, false) }

// Covers reports whether pattern matches every name that the pattern other matches. It may return a false negative if
// both contain multi-word wildcards.
func (s Syntax) Covers(pattern, other string) bool { return s.match(pattern, other, true) }

// cursor holds the unread words of a name.
type cursor struct {
	rest string
	more bool
}

func (c *cursor) next(s Syntax) (word string) {
	word, c.rest, c.more = s.next(c.rest)
	return word
}

func isWord(word string, wildcard byte) bool { return len(word) == 1 && word[0] == wildcard }

// match reports whether pattern matches name. It backtracks only to the latest multi-word wildcard, so a pattern with
// many of them does not take exponential time. If covering is set, name is a pattern too, and a single-word wildcard
// does not match a multi-word one.
func (s Syntax) match(pattern, name string, covering bool) bool {
	p := cursor{pattern, true}
	n := cursor{name, true}
	for range s.HiddenWords(name) {
		if p.next(s) != n.next(s) {
			return false
		}
	}
	var retryPattern, retryName cursor
	for p.more || n.more {
		if p.more {
			want := p.next(s)
			if isWord(want, s.Any) {
				if !p.more {
					return true
				}
				retryPattern = p
				retryName = n
				continue
			}
			if !n.more {
				return false
			}
			if got := n.next(s); got == want || isWord(want, s.One) && !(covering && isWord(got, s.Any)) {
				continue
			}
		}
		if !retryName.more {
			return false
		}
		retryName.next(s)
		p = retryPattern
		n = retryName
	}
	return true
}
