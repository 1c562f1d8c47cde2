package convert

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

// Prefixes that let a message or correlation ID pass through another protocol and come back with its type.
const (
	uuidPrefix   = "ID:AMQP_UUID:" // this and the next two are those of Qpid JMS
	ulongPrefix  = "ID:AMQP_ULONG:"
	binaryPrefix = "ID:AMQP_BINARY:"
	bytesPrefix  = "hyroute-bytes:" // MQTT correlation data that is not UTF-8
)

func formatID(id codec.Value) string {
	if id.IsNull() {
		return ""
	}
	text, _ := id.Format()
	switch id.Kind() {
	case codec.UUID:
		return uuidPrefix + text
	case codec.Unsigned:
		return ulongPrefix + text
	case codec.Binary:
		return fmt.Sprintf("%s%X", binaryPrefix, id.Bytes())
	}
	if b, ok := cutHex(text, bytesPrefix); ok && !utf8.Valid(b) {
		return string(b)
	}
	return text
}

func parseID(text string) codec.Value {
	if text == "" {
		return codec.Value{}
	}
	if b, ok := cutHex(text, uuidPrefix); ok && len(b) == 16 {
		return codec.Trusted(codec.AppendUUID(nil, [16]byte(b)))
	}
	if b, ok := cutHex(text, binaryPrefix); ok {
		return codec.Trusted(codec.AppendText(nil, codec.Binary, string(b)))
	}
	if digits, ok := strings.CutPrefix(text, ulongPrefix); ok {
		if n, err := strconv.ParseUint(digits, 10, 64); err == nil {
			return codec.Trusted(codec.AppendUlong(nil, n))
		}
	}
	if !utf8.ValidString(text) {
		text = bytesPrefix + hex.EncodeToString([]byte(text))
	}
	return codec.NewString(text)
}

func cutHex(text, prefix string) ([]byte, bool) {
	digits, ok := strings.CutPrefix(text, prefix)
	if !ok {
		return nil, false
	}
	b, err := hex.DecodeString(strings.ReplaceAll(digits, "-", ""))
	return b, err == nil
}
