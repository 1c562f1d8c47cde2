package terminal

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Line returns text for use within one line. Control characters, newline and tab included, and invalid UTF-8 become
// Go escapes such as \n, \x1b and \u009b.
func Line(text string) string { return escape(text, "") }

// Block escapes text as Line does, but keeps newlines and tabs.
func Block(text string) string { return escape(text, "\n\t") }

// JSON escapes the control characters that encoding/json leaves in strings. The result decodes to the same value.
func JSON(encoded []byte) []byte {
	out := make([]byte, 0, len(encoded))
	for _, r := range string(encoded) {
		if r < ' ' || !isControl(r) { // valid JSON has characters below ' ' only as white space
			out = utf8.AppendRune(out, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	return out
}

// isControl reports whether r is a control character, separates lines or changes the direction of text. Zero-width
// joiners do not count, because emoji and several scripts need them.
func isControl(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

func escape(text, keep string) string {
	var b strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		if r == utf8.RuneError && size == 1 || isControl(r) && !strings.ContainsRune(keep, r) {
			b.WriteString(strings.Trim(strconv.QuoteToASCII(text[:size]), `"`))
		} else {
			b.WriteString(text[:size])
		}
		text = text[size:]
	}
	return b.String()
}
