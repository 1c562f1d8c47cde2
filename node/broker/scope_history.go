package broker

import (
	"slices"

	"github.com/hyroute/hyroute/runtime/address"
)

// maxWithdrawn is the number of patterns beyond which a scopeHistory counts the whole filter as withdrawn.
const maxWithdrawn = 32

// A scopeHistory notices when a subscription regains topics that it was once allowed to read. It looks only at
// permissions and not at messages, so its result reveals nothing about any topic.
type scopeHistory struct {
	filter    string
	withdrawn []string
}

func (h *scopeHistory) patterns(s *Scope) []string {
	if s.Narrowed {
		return s.Patterns
	}
	return []string{h.filter}
}

// change records a new scope, and reports whether a withdrawn permission has returned.
func (h *scopeHistory) change(from, to *Scope, syntax address.Syntax) (returned bool) {
	before := h.patterns(from)
	after := h.patterns(to)
	for _, gained := range uncovered(after, before, syntax) {
		overlaps := func(lost string) bool { return Overlaps(syntax, lost, gained) }
		returned = returned || slices.ContainsFunc(h.withdrawn, overlaps)
	}
	if !to.Narrowed {
		returned = returned || len(h.withdrawn) > 0
		h.withdrawn = nil
		return returned
	}
	remaining := uncovered(h.withdrawn, after, syntax)
	returned = returned || len(remaining) < len(h.withdrawn)
	h.withdrawn = append(remaining, uncovered(before, slices.Concat(after, remaining), syntax)...)
	if len(h.withdrawn) > maxWithdrawn {
		h.withdrawn = []string{h.filter}
	}
	return returned
}

// uncovered returns the patterns that none of the others covers.
func uncovered(patterns, others []string, syntax address.Syntax) (left []string) {
	for _, pattern := range patterns {
		covers := func(other string) bool { return syntax.Covers(other, pattern) }
		if !slices.Contains(others, pattern) && !slices.ContainsFunc(others, covers) {
			left = append(left, pattern)
		}
	}
	return left
}

// Overlaps reports whether some name may match both patterns.
func Overlaps(s address.Syntax, a, b string) bool {
	x, y := s.Split(a), s.Split(b)
	one := string(s.One)
	many := string(s.Any)
	if n := max(s.HiddenWords(a), s.HiddenWords(b)); n > min(len(x), len(y)) || !slices.Equal(x[:n], y[:n]) {
		return false
	}
	// row[j] says whether x[i:] and y[j:] overlap. below[j] says the same for x[i+1:] and y[j:].
	row := make([]bool, len(y)+1)
	below := make([]bool, len(y)+1)
	for i := len(x); i >= 0; i-- {
		row, below = below, row
		for j := len(y); j >= 0; j-- {
			moreX := i < len(x)
			moreY := j < len(y)
			switch {
			case moreX && x[i] == many, moreY && y[j] == many:
				row[j] = moreX && below[j] || moreY && row[j+1]
			case moreX && moreY:
				row[j] = (x[i] == y[j] || x[i] == one || y[j] == one) && below[j+1]
			default:
				row[j] = !moreX && !moreY
			}
		}
	}
	return row[0]
}
