package nativewire

import (
	"encoding/hex"
	"strings"
	"unicode/utf8"
)

// binaryPrefix marks a correlation ID that JSON cannot carry, such as the random bytes of an MQTT 5 request.
const binaryPrefix = "ID:BINARY:"

// correlationText returns a correlation ID in a form that a client can send back.
func correlationText(id string) string {
	if utf8.ValidString(id) {
		return id
	}
	return binaryPrefix + hex.EncodeToString([]byte(id))
}

// correlationData undoes correlationText, and leaves any other text as it is.
func correlationData(text string) string {
	digits, marked := strings.CutPrefix(text, binaryPrefix)
	if !marked {
		return text
	}
	data, err := hex.DecodeString(digits)
	if err != nil || correlationText(string(data)) != text {
		return text
	}
	return string(data)
}
