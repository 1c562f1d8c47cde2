package cborvalue

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/fxamacker/cbor/v2"
)

// target is what a decoded value is used for, which decides the types of its numbers and maps.
type target int

const (
	forAny target = iota
	forTyped
	forJSON
)

const (
	majorArray = 4
	majorMap   = 5
	majorTag   = 6
	breakCode  = 0xff

	lastLibraryTag = 3 // times and bignums
	tagObject      = 27
	tagSet         = 258
	tagMap         = 259

	maxSafeInteger = 1<<53 - 1
)

// decoder walks the containers of well-formed CBOR and leaves scalars to the library, which on its own cannot decode
// a JavaScript Map whose keys are objects.
type decoder struct {
	rest   []byte
	target target
}

func decode(data []byte, t target) (any, error) {
	if err := Check(data); err != nil {
		return nil, err
	}
	return (&decoder{data, t}).value()
}

func (d *decoder) value() (value any, err error) {
	major, argument, size := head(d.rest)
	switch {
	case major == majorArray || major == majorMap:
		indefinite := d.rest[0]&31 == 31
		d.rest = d.rest[size:]
		if major == majorArray {
			return d.items(argument, indefinite)
		}
		items, err := d.items(2*argument, indefinite)
		return d.mapOf(items), err
	case major == majorTag && argument > lastLibraryTag:
		d.rest = d.rest[size:]
		if value, err = d.value(); err != nil {
			return nil, err
		}
		return d.tagged(argument, value)
	}
	d.rest, err = decoding.UnmarshalFirst(d.rest, &value)
	return d.scalar(value), err
}

// head reads the head of an item (RFC 8949 section 3).
func head(b []byte) (major byte, argument uint64, size int) {
	major = b[0] >> 5
	info := b[0] & 31
	if info < 24 || info > 27 {
		return major, uint64(info), 1
	}
	size = 1 + 1<<(info-24)
	for _, c := range b[1:size] {
		argument = argument<<8 | uint64(c)
	}
	return major, argument, size
}

func (d *decoder) items(count uint64, indefinite bool) ([]any, error) {
	items := []any{}
	for indefinite || uint64(len(items)) < count {
		if indefinite && d.rest[0] == breakCode {
			d.rest = d.rest[1:]
			break
		}
		item, err := d.value()
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	return items, nil
}

// scalar normalizes a number for the target, so that the result does not depend on whether the sender encoded a
// JavaScript number as an integer or as a float.
func (d *decoder) scalar(value any) any {
	switch n := value.(type) {
	case int64:
		if d.target == forAny && -maxSafeInteger <= n && n <= maxSafeInteger {
			return float64(n)
		}
	case float64:
		if d.target == forJSON && (math.IsNaN(n) || math.IsInf(n, 0)) {
			return nil
		}
		if d.target == forTyped && n != 0 && n == math.Trunc(n) && math.Abs(n) <= maxSafeInteger {
			return int64(n)
		}
	}
	return value
}

// mapOf makes a map of alternating keys and values, or a list of pairs if a Go map cannot hold the keys.
func (d *decoder) mapOf(items []any) any {
	pairs := make([][2]any, len(items)/2)
	byText := map[string]any{}
	byScalar := map[any]any{}
	for i := range pairs {
		pairs[i] = [2]any(items[2*i:])
		switch key := pairs[i][0].(type) {
		case string:
			byText[key] = pairs[i][1]
		case nil, bool, int64, float64:
			if d.target == forJSON {
				byText[fmt.Sprint(key)] = pairs[i][1]
			} else {
				byScalar[key] = pairs[i][1]
			}
		}
	}
	switch len(pairs) {
	case len(byText):
		return byText
	case len(byText) + len(byScalar):
		for key, value := range byText {
			byScalar[key] = value
		}
		return byScalar
	}
	return pairs
}

func (d *decoder) tagged(tag uint64, content any) (any, error) {
	if tag == tagSet || tag == tagMap {
		return content, nil
	}
	if b, ok := content.([]byte); ok && typedArrays[tag] != nil {
		array, err := typedArrays[tag](b)
		if d.target == forJSON {
			switch floats := array.(type) {
			case []float32:
				array = finite(floats)
			case []float64:
				array = finite(floats)
			}
		}
		return array, err
	}
	if parts, ok := content.([]any); ok && tag == tagObject && len(parts) >= 2 {
		switch name, _ := parts[0].(string); {
		case name == "ArrayBuffer" || name == "DataView":
			return parts[1], nil
		case name == "Blob" && len(parts) == 3:
			return map[string]any{"bytes": parts[1], "type": parts[2]}, nil
		case name == "File" && len(parts) == 5:
			return map[string]any{"bytes": parts[1], "type": parts[2], "name": parts[3], "lastModified": parts[4]}, nil
		}
	}
	return cbor.Tag{Number: tag, Content: content}, nil
}

// finite replaces NaN and infinities, which JSON cannot represent, with nil.
func finite[T float32 | float64](floats []T) []*T {
	out := make([]*T, len(floats))
	for i, f := range floats {
		if !math.IsNaN(float64(f)) && !math.IsInf(float64(f), 0) {
			out[i] = &floats[i]
		}
	}
	return out
}

// typedArrays decode the little-endian arrays of RFC 8746, by tag.
var typedArrays = map[uint64]func([]byte) (any, error){
	64: elements[uint8], 68: elements[uint8], 69: elements[uint16], 70: elements[uint32], 71: elements[uint64],
	72: elements[int8], 77: elements[int16], 78: elements[int32], 79: elements[int64],
	84: halfFloats, 85: elements[float32], 86: elements[float64],
}

var errArrayLength = errors.New("cbor: the length of a typed array is not a multiple of its element size")

func elements[T any](b []byte) (any, error) {
	size := binary.Size(new(T))
	if len(b)%size != 0 {
		return nil, errArrayLength
	}
	out := make([]T, len(b)/size)
	_, err := binary.Decode(b, binary.LittleEndian, out)
	return out, err
}

func halfFloats(b []byte) (any, error) {
	if len(b)%2 != 0 {
		return nil, errArrayLength
	}
	const halfFloatHead = 0xf9
	out := make([]float32, len(b)/2)
	for i := range out {
		if err := decoding.Unmarshal([]byte{halfFloatHead, b[2*i+1], b[2*i]}, &out[i]); err != nil {
			return nil, err
		}
	}
	return out, nil
}
