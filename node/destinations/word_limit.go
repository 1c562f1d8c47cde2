package destinations

import (
	"fmt"
	"strings"

	"github.com/hyroute/hyroute/runtime/address"
)

// maxWords limits names and patterns, because a match can take the words of one times the words of the other.
const maxWords = 256

var errTooManyWords = fmt.Errorf("a name or pattern may have at most %d words", maxWords)

func hasTooManyWords(name string, s address.Syntax) bool {
	return strings.Count(name, string(s.Separator)) >= maxWords && len(s.Split(name)) > maxWords
}

// parse reads a name in a transport's syntax. A name beyond maxWords passes only if the broker has it already, so that
// what is stored under it stays within reach.
func (r *Resolver) parse(t *transport, text string) (address.Reading, error) {
	read, err := t.dialect.Read(text)
	if err == nil && hasTooManyWords(read.Name, t.dialect.Syntax) && !r.broker.Local().HasName(read.Name, read.Pattern) {
		refusal := refuse(address.MalformedName, fmt.Sprintf("over-%d-words", maxWords))
		return address.Reading{}, fmt.Errorf("%w: %w", refusal, errTooManyWords)
	}
	return read, err
}
