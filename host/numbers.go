package host

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"github.com/hyroute/hyroute/runtime/message"
)

// In a JSON value, digits alone are an exact integer, and a large float has a fraction (docs/internals/cbor.md).
const (
	maxSafeInteger = 1<<53 - 1
	firstUnsafe    = "9007199254740992"
	maxDigits      = 4096 // reading a longer integer would let a message block its receiver
)

var stringOrNumber = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*`)

// mayHaveUnsafeInteger is a quick test that spares ordinary values all further work.
func mayHaveUnsafeInteger(text []byte) bool {
	start := 0
	for i, c := range text {
		if c < '0' || c > '9' {
			start = i + 1
			continue
		}
		digits := text[start : i+1]
		large := len(digits) > len(firstUnsafe) || len(digits) == len(firstUnsafe) && string(digits) >= firstUnsafe
		if large && (start == 0 || text[start-1] != '.' && text[start-1] != '"') {
			return true
		}
	}
	return false
}

// unmarshalExactly is json.Unmarshal, except that an untyped v gets an integer beyond 2^53 as it does from CBOR: as an
// int64, or else as a *big.Int.
func unmarshalExactly(text []byte, v any) error {
	switch v.(type) {
	case *any, *map[string]any, *[]any:
	default:
		return json.Unmarshal(text, v)
	}
	if !mayHaveUnsafeInteger(text) || !json.Valid(text) {
		return json.Unmarshal(text, v)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(v); err != nil {
		return err
	}
	target := reflect.ValueOf(v).Elem()
	value, err := convertNumbers(target.Interface())
	if err == nil {
		target.Set(reflect.ValueOf(value))
	}
	return err
}

// convertNumbers replaces each json.Number in a decoded value.
func convertNumbers(value any) (_ any, err error) {
	switch v := value.(type) {
	case json.Number:
		return convertNumber(string(v))
	case []any:
		for i := range v {
			if v[i], err = convertNumbers(v[i]); err != nil {
				return nil, err
			}
		}
	case map[string]any:
		for key := range v {
			if v[key], err = convertNumbers(v[key]); err != nil {
				return nil, err
			}
		}
	}
	return value, nil
}

func convertNumber(text string) (any, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case strings.ContainsAny(text, ".eE"), -maxSafeInteger <= n && n <= maxSafeInteger:
		return strconv.ParseFloat(text, 64)
	case err == nil:
		return n, nil
	case len(text) > maxDigits:
		return nil, fmt.Errorf("an integer has more than %d digits", maxDigits)
	}
	large, _ := new(big.Int).SetString(text, 10)
	return large, nil
}

// markFloats adds a fraction to the large floats in the JSON of a value, which encoding/json writes like integers. If
// an integer of the value has the same digits, both stay exact integers.
func markFloats(value any, text []byte) []byte {
	if !mayHaveUnsafeInteger(text) {
		return text
	}
	floats, integers := map[string]bool{}, map[string]bool{}
	visitScalars(reflect.ValueOf(value), 0, func(v reflect.Value) {
		switch {
		case v.CanFloat() && math.Abs(v.Float()) > maxSafeInteger:
			floats[strconv.FormatFloat(v.Float(), 'f', -1, v.Type().Bits())] = true
		case v.CanInt() && (v.Int() > maxSafeInteger || v.Int() < -maxSafeInteger):
			integers[strconv.FormatInt(v.Int(), 10)] = true
		case v.CanUint() && v.Uint() > maxSafeInteger:
			integers[strconv.FormatUint(v.Uint(), 10)] = true
		}
	})
	if len(floats) == 0 {
		return text
	}
	return stringOrNumber.ReplaceAllFunc(text, func(token []byte) []byte {
		if floats[string(token)] && !integers[string(token)] {
			return fmt.Appendf(nil, "%s.0", token)
		}
		return token
	})
}

// visitScalars calls visit for the scalars that encoding/json writes for v. It gives up at a cycle, which an embedded
// field can have although the value was encoded.
func visitScalars(v reflect.Value, depth int, visit func(reflect.Value)) (finished bool) {
	if !v.IsValid() || depth > maxValueDepth || encodesItself(v.Type(), message.JSON) {
		return depth <= maxValueDepth
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return visitScalars(v.Elem(), depth+1, visit)
	case reflect.Slice, reflect.Array, reflect.Map:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			break
		}
		for _, element := range v.Seq2() {
			if !visitScalars(element, depth+1, visit) {
				return false
			}
		}
	case reflect.Struct:
		for field, element := range v.Fields() {
			encoded := field.Tag.Get("json") != "-" && (field.IsExported() || field.Anonymous)
			if encoded && !visitScalars(element, depth+1, visit) {
				return false
			}
		}
	default:
		visit(v)
	}
	return true
}
