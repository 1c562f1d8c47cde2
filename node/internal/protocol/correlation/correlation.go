// Package correlation writes a correlation ID, which in MQTT 5 is any bytes, as text that a client can send back.
package correlation

import (
	"encoding/hex"
	"strings"
	"unicode/utf8"
)

const binaryPrefix = "ID:BINARY:"

// A Codec lists the characters that a protocol cannot carry in text.
type Codec string

// JSON can carry all of UTF-8.
const JSON Codec = ""

// Text returns id itself if that comes back unchanged, and otherwise its bytes in hexadecimal behind a prefix.
func (c Codec) Text(id string) string {
	if utf8.ValidString(id) && !strings.ContainsAny(id, string(c)) && c.Data(id) == id {
		return id
	}
	return binaryPrefix + hex.EncodeToString([]byte(id))
}

// Data undoes Text, and leaves any other text as it is.
func (c Codec) Data(text string) string {
	digits, marked := strings.CutPrefix(text, binaryPrefix)
	if !marked {
		return text
	}
	data, err := hex.DecodeString(digits)
	if err != nil || c.Text(string(data)) != text {
		return text
	}
	return string(data)
}
