package roomwire

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// MaxAhead is how many writers the text of a position can name.
const MaxAhead = 256

var positionSyntax = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\d{1,15}\.\d{1,15}(?:\.\d{1,15}-\d{1,15})*$`)
})

// ParsePosition parses the text form of a position. Each pair in ahead is a writer and the number of its last entry
// that the reader received directly, before reading it from the log.
func ParsePosition(text string) (p LogPosition, ahead [][2]uint64, ok bool) {
	if strings.Count(text, "-") > MaxAhead || !positionSyntax().MatchString(text) {
		return p, nil, false
	}
	var numbers []uint64
	for digits := range strings.SplitSeq(strings.ReplaceAll(text, "-", "."), ".") {
		n, _ := strconv.ParseUint(digits, 10, 64)
		numbers = append(numbers, n)
	}
	for pair := range slices.Chunk(numbers[2:], 2) {
		ahead = append(ahead, [2]uint64(pair))
	}
	return LogPosition{numbers[0], numbers[1]}, ahead, true
}

// FormatPosition undoes ParsePosition.
func FormatPosition(p LogPosition, ahead map[uint64]uint64) string {
	text := strconv.AppendUint(make([]byte, 0, 40), p.Run, 10)
	text = append(text, '.')
	text = strconv.AppendUint(text, p.Index, 10)
	if len(ahead) == 0 { // sorting allocates even then
		return string(text)
	}
	for _, writer := range slices.Sorted(maps.Keys(ahead)) {
		text = append(text, "."+FormatEntryID(writer, ahead[writer])...)
	}
	return string(text)
}
