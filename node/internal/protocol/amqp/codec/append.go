package codec

import (
	"encoding/binary"
	"math"
	"strings"
)

// AppendValue appends a value as it was encoded.
func AppendValue(b []byte, v Value) []byte {
	if v.IsNull() {
		return append(b, codeNull)
	}
	return append(append(b, v.code), v.data...)
}

// AppendBool appends a boolean.
func AppendBool(b []byte, set bool) []byte {
	if set {
		return append(b, codeTrue)
	}
	return append(b, codeFalse)
}

// AppendUlong appends an unsigned long.
func AppendUlong(b []byte, n uint64) []byte {
	if n <= math.MaxUint8 {
		return append(b, codeSmallUlong, byte(n))
	}
	return binary.BigEndian.AppendUint64(append(b, codeUlong), n)
}

func appendUint(b []byte, n uint32) []byte {
	if n <= math.MaxUint8 {
		return append(b, codeSmallUint, byte(n))
	}
	return binary.BigEndian.AppendUint32(append(b, codeUint), n)
}

// AppendUUID appends a UUID.
func AppendUUID(b []byte, id [16]byte) []byte { return append(append(b, codeUUID), id[:]...) }

var shortCodes = [...]byte{
	Binary: codeBinary8, String: codeString8, Symbol: codeSymbol8, List: codeList8, Map: codeMap8,
}

// AppendPrefix appends what precedes the content of a Binary, String or Symbol.
func AppendPrefix(b []byte, kind Kind, size int) []byte {
	if size <= math.MaxUint8 {
		return append(b, shortCodes[kind], byte(size))
	}
	return binary.BigEndian.AppendUint32(append(b, shortCodes[kind]+wide), uint32(size))
}

// AppendText appends a Binary, String or Symbol. In a String or Symbol, it replaces invalid UTF-8 with U+FFFD.
func AppendText(b []byte, kind Kind, text string) []byte {
	if kind != Binary {
		text = strings.ToValidUTF8(text, "\uFFFD")
	}
	return append(AppendPrefix(b, kind, len(text)), text...)
}

// AppendDescriptor makes the next value a described one.
func AppendDescriptor(b []byte, d Descriptor) []byte {
	return AppendUlong(append(b, codeDescribed), uint64(d))
}

// compoundPrefix is the size of the format code, size and count of a 32-bit list or map.
const compoundPrefix = 9

// BeginCompound starts a List or a Map. Append its elements, and pass start to EndCompound.
func BeginCompound(b []byte, kind Kind) (out []byte, start int) {
	return append(b, shortCodes[kind]+wide, 0, 0, 0, 0, 0, 0, 0, 0), len(b)
}

// EndCompound completes a list or map of count elements in its shortest form.
func EndCompound(b []byte, start, count int) []byte {
	code := b[start] - wide
	elements := b[start+compoundPrefix:]
	switch {
	case count == 0 && code == codeList8:
		return append(b[:start], codeList0)
	case len(elements) < math.MaxUint8:
		return append(append(b[:start], code, byte(len(elements)+1), byte(count)), elements...)
	}
	binary.BigEndian.PutUint32(b[start+1:], uint32(len(elements)+4))
	binary.BigEndian.PutUint32(b[start+5:], uint32(count))
	return b
}

// NewBool returns a boolean.
func NewBool(set bool) Value { return Trusted(AppendBool(nil, set)) }

// NewString returns a string.
func NewString(text string) Value { return Trusted(AppendText(nil, String, text)) }

// NewSymbol returns a symbol.
func NewSymbol(text string) Value { return Trusted(AppendText(nil, Symbol, text)) }

// NewDescribed returns a described value.
func NewDescribed(d Descriptor, v Value) Value {
	return Trusted(AppendValue(AppendDescriptor(nil, d), v))
}

// NewList returns a list.
func NewList(elements ...Value) Value { return newCompound(List, elements) }

// NewMap returns a map of alternating keys and values.
func NewMap(elements ...Value) Value { return newCompound(Map, elements) }

func newCompound(kind Kind, elements []Value) Value {
	b, start := BeginCompound(nil, kind)
	for _, v := range elements {
		b = AppendValue(b, v)
	}
	return Trusted(EndCompound(b, start, len(elements)))
}

// NewSymbols returns an array of symbols, or null if there are none.
func NewSymbols(symbols ...string) Value {
	if len(symbols) == 0 {
		return Value{}
	}
	b := append(binary.BigEndian.AppendUint32(make([]byte, 4), uint32(len(symbols))), codeSymbol8+wide)
	for _, symbol := range symbols {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(symbol))), symbol...)
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return Value{codeArray8 + wide, b}
}
