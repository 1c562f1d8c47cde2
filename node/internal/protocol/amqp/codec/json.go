package codec

import (
	"encoding/base64"
	"fmt"
	"math"
	"strconv"
)

// Format returns a scalar as text: binary in base64, a timestamp in Unix milliseconds. It reports false for null,
// decimals, and compound and described values.
func (v Value) Format() (string, bool) {
	switch b := v.Bytes(); v.Kind() {
	case String, Symbol:
		return string(b), true
	case Bool:
		return strconv.FormatBool(v.Bool()), true
	case Unsigned:
		return strconv.FormatUint(v.Uint(), 10), true
	case Signed, Timestamp:
		return strconv.FormatInt(v.Int(), 10), true
	case Float, Double:
		return strconv.FormatFloat(v.Float(), 'g', -1, 8*len(v.data)), true
	case Char:
		return string(rune(v.Uint())), true
	case UUID:
		return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]), true
	case Binary:
		return base64.StdEncoding.EncodeToString(b), true
	}
	return "", false
}

// AppendJSON appends a value as JSON. It reports false if JSON cannot express it, or once b is longer than limit.
func AppendJSON(b []byte, v Value, limit int) ([]byte, bool) {
	switch v.Kind() {
	case Null:
		return append(b, "null"...), len(b) < limit
	case List, Array, Map:
		return appendJSONCompound(b, v, limit)
	case Bool, Unsigned, Signed, Timestamp, Float, Double:
		text, _ := v.Format()
		return append(b, text...), len(b) < limit && !math.IsNaN(v.Float()) && !math.IsInf(v.Float(), 0)
	}
	return appendJSONString(b, v, limit)
}

func appendJSONCompound(b []byte, v Value, limit int) (out []byte, ok bool) {
	brackets := "[]"
	separators := ",,"
	i := 0
	if v.Kind() == Map {
		brackets = "{}"
		separators = ",:"
	}
	b = append(b, brackets[0])
	for element := range v.Elements() {
		if i > 0 {
			b = append(b, separators[i%2])
		}
		if v.Kind() == Map && i%2 == 0 {
			b, ok = appendJSONString(b, element, limit)
		} else {
			b, ok = AppendJSON(b, element, limit)
		}
		i++
		if !ok {
			return b, false
		}
	}
	return append(b, brackets[1]), len(b) < limit
}

func appendJSONString(b []byte, v Value, limit int) ([]byte, bool) {
	const digits = "0123456789abcdef"
	text, ok := v.Format()
	b = append(b, '"')
	for i := 0; i < len(text) && len(b) < limit; i++ {
		switch c := text[i]; {
		case c == '"' || c == '\\':
			b = append(b, '\\', c)
		case c < ' ':
			b = append(b, '\\', 'u', '0', '0', digits[c>>4], digits[c&15])
		default:
			b = append(b, c)
		}
	}
	return append(b, '"'), ok && len(b) < limit
}
