package cborvalue

import (
	"encoding/json"
	"math"

	"github.com/fxamacker/cbor/v2"
)

// maxDepth bounds recursion. The message size limit bounds the number of elements.
const maxDepth = 1024

var (
	encoding = must(cbor.EncOptions{
		BigIntConvert: cbor.BigIntConvertNone, // a small big.Int is still a BigInt in JavaScript
		Time:          cbor.TimeRFC3339Nano,
		OmitEmpty:     cbor.OmitEmptyGoValue,
	}.EncMode())
	decoding = must(cbor.DecOptions{
		MaxNestedLevels:  maxDepth,
		MaxArrayElements: math.MaxInt32,
		MaxMapPairs:      math.MaxInt32,
		IntDec:           cbor.IntDecConvertSignedOrBigInt,
		BigIntDec:        cbor.BigIntDecodePointer,
	}.DecMode())
)

func must[T any](mode T, err error) T {
	if err != nil {
		panic(err)
	}
	return mode
}

// Marshal encodes v, which must not contain a cycle.
func Marshal(v any) ([]byte, error) { return encoding.Marshal(v) }

// Check returns an error unless data is one well-formed CBOR item.
func Check(data []byte) error { return decoding.Wellformed(data) }

// Unmarshal decodes data into v. Typed arrays and sets decode as slices, and ArrayBuffer and DataView as []byte.
func Unmarshal(data []byte, v any) error {
	if untyped, ok := v.(*any); ok && untyped != nil {
		value, err := decode(data, forAny)
		*untyped = value
		return err
	}
	// The CBOR library does not know JavaScript's tags, so the value is re-encoded without them first.
	value, err := decode(data, forTyped)
	if err != nil {
		return err
	}
	if data, err = encoding.Marshal(value); err != nil {
		return err
	}
	return decoding.Unmarshal(data, v)
}

// ToJSON renders data as JSON. Bytes become base64, map keys strings, and NaN and infinities null.
func ToJSON(data []byte) ([]byte, error) {
	value, err := decode(data, forJSON)
	if err != nil {
		return nil, err
	}
	return json.Marshal(value)
}
