package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

var (
	errCharset = errors.New("is not supported; use UTF-8")

	// A regular expression is used because mime.ParseMediaType fails if any other parameter is malformed.
	charsetParameter = regexp.MustCompile(`(?i);\s*charset\s*=\s*["']?([^"';\s]*)["']?`)
)

// toUTF8 converts a body from the charset that its content type declares, and returns the new content type and body.
func toUTF8(contentType string, body []byte) (string, []byte, error) {
	declared := charsetParameter.FindStringSubmatch(contentType)
	if declared == nil {
		return contentType, body, nil
	}
	charset, err := findCharset(strings.ToLower(declared[1]), body)
	if err != nil {
		return "", nil, fmt.Errorf("the charset %.40q %w", declared[1], err)
	} else if charset == nil {
		return contentType, body, nil
	}
	relabelled := strings.Replace(contentType, declared[0], "; charset=utf-8", 1)
	if isMislabelledUTF8(charset, body) {
		return relabelled, body, nil
	}
	text, err := charset.NewDecoder().Bytes(body)
	valid := err == nil
	if bytes.Contains(text, []byte("\uFFFD")) { // decoders substitute U+FFFD for invalid bytes
		again, _ := charset.NewEncoder().Bytes(text)
		valid = bytes.Equal(again, body)
	}
	if !valid {
		return "", nil, fmt.Errorf("the body is not valid %.40s", declared[1])
	} else if bytes.Equal(text, body) {
		return contentType, body, nil
	}
	return relabelled, withoutBOM(text), nil
}

// latinCharsets are the charsets that libraries declare by default, whatever the body's real encoding. Text in them is
// almost never valid UTF-8, which would need a symbol after each accented letter. Short words in other scripts often
// are valid UTF-8, so their charsets are not listed.
var latinCharsets = []encoding.Encoding{
	charmap.ISO8859_1, charmap.ISO8859_2, charmap.ISO8859_3, charmap.ISO8859_4, charmap.ISO8859_9, charmap.ISO8859_10,
	charmap.ISO8859_13, charmap.ISO8859_14, charmap.ISO8859_15, charmap.ISO8859_16,
	charmap.Windows1250, charmap.Windows1252, charmap.Windows1254, charmap.Windows1257,
}

// isMislabelledUTF8 reports whether a body that declares a Latin charset is valid UTF-8 with non-ASCII characters.
func isMislabelledUTF8(charset encoding.Encoding, body []byte) bool {
	return slices.Contains(latinCharsets, charset) && utf8.Valid(body) && utf8.RuneCount(body) < len(body)
}

// findCharset returns the encoding with the given name, or nil if the body is to be read as UTF-8.
func findCharset(name string, body []byte) (encoding.Encoding, error) {
	switch strings.NewReplacer("-", "", "_", "").Replace(name) {
	case "", "utf8", "usascii", "ascii":
		return nil, nil
	case "utf16", "unicode":
		if bigEndian(body) {
			return findCharset("utf-16be", body)
		}
		return findCharset("utf-16le", body)
	case "utf32":
		if bytes.HasPrefix(body, []byte{0, 0}) || bytes.HasPrefix(body, []byte{0, 1}) {
			return findCharset("utf-32be", body)
		}
		return findCharset("utf-32le", body)
	case "utf16be":
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), nil
	case "utf16le":
		return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), nil
	case "utf32be":
		return utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM), nil
	case "utf32le":
		return utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM), nil
	}
	charset, unregistered := ianaindex.IANA.Encoding(name)
	if charset == nil {
		charset, _ = htmlindex.Get(name) // it has the names that are common but not registered
	}
	switch {
	case charset != nil && charset != encoding.Replacement:
		return charset, nil
	case charset == nil && unregistered != nil && utf8.Valid(body) && bytes.IndexByte(body, 0) < 0: // such as "binary"
		return nil, nil
	}
	return nil, errCharset
}

// bigEndian reports whether a UTF-16 body is big-endian. Without a byte order mark, RFC 2781 says big-endian, but .NET
// sends little-endian, so the positions of the zero bytes of ASCII characters decide.
func bigEndian(body []byte) bool {
	if bytes.HasPrefix(body, []byte{0xfe, 0xff}) || bytes.HasPrefix(body, []byte{0xff, 0xfe}) {
		return body[0] == 0xfe
	}
	var zeros [2]int
	for i, b := range body {
		if b == 0 {
			zeros[i%2]++
		}
	}
	return zeros[0] >= zeros[1]
}
