package selector

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

type tokenKind uint8

const (
	endToken    tokenKind = iota
	symbolToken           // an operator, or a keyword in upper case
	nameToken
	stringToken
	numberToken
)

type token struct {
	kind  tokenKind
	text  string
	start int
}

var (
	keywords = []string{"AND", "BETWEEN", "ESCAPE", "FALSE", "IN", "IS", "LIKE", "NOT", "NULL", "OR", "TRUE"}
	symbols  = []string{"<>", "<=", ">=", "<", ">", "=", "+", "-", "*", "/", "%", "(", ")", ","}
	numeral  = regexp.MustCompile(`^(?i:0x[0-9a-f]+l?|\d+l|(\d+\.?\d*|\.\d+)(e[+-]?\d+)?[fd]?)`)
)

// A lexer reads tokens. After the first error it yields only endToken, so the parser unwinds without checking for
// errors.
type lexer struct {
	text   string
	offset int
	token  token
	err    error
}

func (l *lexer) fail(format string, args ...any) {
	if l.err == nil {
		position := 1 + utf8.RuneCountInString(l.text[:l.token.start])
		l.err = fmt.Errorf("%w: %s at position %d", ErrInvalid, fmt.Sprintf(format, args...), position)
	}
	l.offset = len(l.text)
	l.token = token{}
}

func (l *lexer) expected(what string) {
	if l.token.kind == endToken {
		l.fail("expected %s, found the end", what)
	} else {
		l.fail("expected %s, found %.40q", what, l.token.text)
	}
}

func startsName(r rune) bool { return unicode.In(r, unicode.L, unicode.Nl, unicode.Sc, unicode.Pc) }
func inName(r rune) bool     { return startsName(r) || unicode.In(r, unicode.Nd, unicode.M) }

func (l *lexer) advance() {
	rest := strings.TrimLeftFunc(l.text[l.offset:], unicode.IsSpace)
	l.offset = len(l.text) - len(rest)
	l.token = token{start: l.offset}
	switch first, _ := utf8.DecodeRuneInString(rest); {
	case rest == "":
	case first == '\'':
		l.quoted(stringToken, rest)
	case first == '"':
		l.quoted(nameToken, rest)
	case startsName(first):
		word := rest[:len(rest)-len(strings.TrimLeftFunc(rest, inName))]
		if upper := strings.ToUpper(word); len(upper) == len(word) && slices.Contains(keywords, upper) {
			l.emit(symbolToken, upper)
		} else {
			l.emit(nameToken, word)
		}
	default:
		if i := slices.IndexFunc(symbols, func(s string) bool { return strings.HasPrefix(rest, s) }); i >= 0 {
			l.emit(symbolToken, symbols[i])
		} else if digits := numeral.FindString(rest); digits != "" {
			l.emit(numberToken, digits)
		} else if strings.HasPrefix(rest, "!=") {
			l.fail("write <> instead of !=")
		} else {
			l.fail("unexpected character %q", first)
		}
	}
}

func (l *lexer) emit(kind tokenKind, text string) {
	l.token.kind = kind
	l.token.text = text
	l.offset += len(text)
}

// quoted reads up to the closing quote. A doubled quote is a literal quote.
func (l *lexer) quoted(kind tokenKind, rest string) {
	quote := rest[:1]
	for i := 1; i < len(rest); i++ {
		if rest[i] != rest[0] {
			continue
		}
		i++
		if !strings.HasPrefix(rest[i:], quote) {
			l.token.kind = kind
			l.token.text = strings.ReplaceAll(rest[1:i-1], quote+quote, quote)
			l.offset += i
			return
		}
	}
	l.fail("unclosed quote")
}

// parseNumber reads a Java literal, with an optional sign.
func parseNumber(s string) (Value, error) {
	s = strings.ToLower(s)
	switch {
	case strings.Contains(s, "x") || !strings.ContainsAny(s, ".efd"):
		n, err := strconv.ParseInt(strings.TrimSuffix(s, "l"), 0, 64)
		return Int(n), err
	case strings.HasSuffix(s, "f"):
		f, err := strconv.ParseFloat(s[:len(s)-1], 32)
		return Float(float32(f)), err
	}
	f, err := strconv.ParseFloat(strings.TrimSuffix(s, "d"), 64)
	return Double(f), err
}
