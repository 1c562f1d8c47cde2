package selector

import (
	"errors"
	"fmt"
	"unicode/utf8"
)

const (
	maxLength = 16 << 10 // bytes
	maxTerms  = 1024     // operands and operators; an IN list is one
	maxDepth  = 64       // nested parentheses and prefix operators
	maxWork   = 4 << 20  // bytes that one evaluation may compare
)

// ErrInvalid is wrapped by every error of Parse.
var ErrInvalid = errors.New("invalid selector")

// A Source supplies the values of identifiers. It returns the zero Value, NULL, for an unknown identifier.
type Source interface{ Lookup(name string) Value }

// A Selector is a parsed condition. It is safe for concurrent use.
type Selector struct {
	root *node
	size int
}

// Parse parses a selector.
func Parse(text string) (*Selector, error) {
	if len(text) > maxLength {
		return nil, fmt.Errorf("%w: it has %d bytes, the limit is %d", ErrInvalid, len(text), maxLength)
	}
	if !utf8.ValidString(text) {
		return nil, fmt.Errorf("%w: it is not UTF-8", ErrInvalid)
	}
	p := parser{lexer: lexer{text: text}}
	p.advance()
	root := p.require(p.or(), boolean)
	if p.token.kind != endToken {
		p.expected("an operator or the end")
	}
	if p.err != nil {
		return nil, p.err
	}
	return &Selector{root: root, size: 2*len(text) + 128*p.terms + 32*p.items}, nil
}

// Size estimates the selector's memory in bytes.
func (s *Selector) Size() int { return s.size }

// Matches reports whether the condition is true. It returns false if the result is unknown, or the evaluation exceeds
// the work limit.
func (s *Selector) Matches(source Source) bool {
	e := evaluation{source: source, work: maxWork}
	return e.condition(s.root).is(true) && e.work >= 0
}
