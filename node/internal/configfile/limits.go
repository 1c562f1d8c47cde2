package configfile

import "github.com/goccy/go-yaml/token"

// The parser and the decoder build the path of each value, and the decoder copies what an alias stands for. These
// limits keep that work in proportion to the size of the file.
const (
	maxDepth     = 32
	maxPathBytes = 1024 // of the keys that lead to a value
	// Aliases may repeat so many times the size of the file, and minRepeated bytes more.
	maxRepeatFactor = 100
	minRepeated     = 1 << 20
	valueOverhead   = 16 // what a value counts beyond its text
)

func errTooDeep(line int) error {
	return errorAt(line, "the values are nested more than %d levels deep", maxDepth)
}

// A level is a bracket, a key or a list item that a later token may be within.
type level struct {
	opener    *token.Token
	column    int
	pathBytes int
	flow      bool // it is a bracket, or within one
}

// checkNesting refuses what is nested too deeply, before the parser sees it.
func checkNesting(tokens token.Tokens) error {
	open := []level{{opener: &token.Token{}}} // the document
	top := func() level { return open[len(open)-1] }
	closeWhile := func(ends func(level) bool) {
		for len(open) > 1 && ends(top()) {
			open = open[:len(open)-1]
		}
	}
	withinBracket := func(l level) bool { return l.flow && !isBracket(l.opener) }
	properties := 0 // the tags and anchors in a row, each of which the parser nests in the previous one
	for i, t := range tokens {
		next := level{opener: t, column: t.Position.Column, flow: top().flow}
		previous := tokens[max(i-1, 0)]
		if t.Type == token.TagType || t.Type == token.AnchorType {
			properties++
		} else if previous.Type != token.AnchorType {
			properties = 0
		}
		switch t.Type {
		case token.SequenceStartType, token.MappingStartType:
			next.flow = true
		case token.SequenceEndType, token.MappingEndType:
			closeWhile(withinBracket)
			if top().flow {
				open = open[:len(open)-1]
			}
			continue
		case token.CollectEntryType:
			closeWhile(withinBracket)
			continue
		case token.MappingValueType, token.MappingKeyType, token.SequenceEntryType:
			if t.Type == token.MappingValueType {
				next.pathBytes = len(previous.Value)
				if previous.Position.Line == t.Position.Line {
					next.column = previous.Position.Column
				}
			}
			closeWhile(next.ends)
		default:
			if properties > maxDepth {
				return errTooDeep(t.Position.Line)
			}
			continue
		}
		next.pathBytes += top().pathBytes
		open = append(open, next)
		if len(open) > 2*maxDepth+1 { // {key: takes two levels; build has the exact limit
			return errTooDeep(t.Position.Line)
		}
		if next.pathBytes > maxPathBytes {
			return errorAt(t.Position.Line, "the keys that lead to this value have more than %d bytes", maxPathBytes)
		}
	}
	return nil
}

func isBracket(t *token.Token) bool {
	return t.Type == token.SequenceStartType || t.Type == token.MappingStartType
}

// ends reports whether the indentation of l closes an earlier level. A list may be indented like its key.
func (l level) ends(earlier level) bool {
	listOfKey := l.opener.Type == token.SequenceEntryType && earlier.opener.Type != token.SequenceEntryType
	return !earlier.flow && (earlier.column > l.column || earlier.column == l.column && !listOfKey)
}

// measure sets the depth and size of a value from those of its parts.
func (v *value) measure() {
	v.depth = 0
	v.size = valueOverhead + len(v.text)
	for _, item := range v.items {
		v.depth = max(v.depth, item.depth+1)
		v.size += item.size
	}
	for _, e := range v.entries {
		v.depth = max(v.depth, e.value.depth+1)
		v.size += len(e.key) + e.value.size
	}
}
