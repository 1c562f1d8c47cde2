package codec

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"
)

// Kind is a family of AMQP types that are read the same way.
type Kind uint8

// The kinds.
const (
	invalid Kind = iota
	Null
	Bool
	Unsigned
	Signed
	Float
	Double
	Decimal
	Char
	Timestamp
	UUID
	Binary
	String
	Symbol
	List
	Map
	Array
	Described
)

// Format codes. The 32-bit form of a variable-width type is its 8-bit form plus wide.
const (
	codeDescribed  = 0x00
	codeNull       = 0x40
	codeTrue       = 0x41
	codeFalse      = 0x42
	codeUint0      = 0x43
	codeUlong0     = 0x44
	codeList0      = 0x45
	codeUbyte      = 0x50
	codeByte       = 0x51
	codeSmallUint  = 0x52
	codeSmallUlong = 0x53
	codeSmallInt   = 0x54
	codeSmallLong  = 0x55
	codeBool       = 0x56
	codeUshort     = 0x60
	codeShort      = 0x61
	codeUint       = 0x70
	codeInt        = 0x71
	codeFloat      = 0x72
	codeChar       = 0x73
	codeDecimal32  = 0x74
	codeUlong      = 0x80
	codeLong       = 0x81
	codeDouble     = 0x82
	codeTimestamp  = 0x83
	codeDecimal64  = 0x84
	codeDecimal128 = 0x94
	codeUUID       = 0x98
	codeBinary8    = 0xa0
	codeString8    = 0xa1
	codeSymbol8    = 0xa3
	codeList8      = 0xc0
	codeMap8       = 0xc1
	codeArray8     = 0xe0
	wide           = 0x10
)

var kinds = [256]Kind{
	codeDescribed: Described, codeNull: Null, codeTrue: Bool, codeFalse: Bool, codeBool: Bool,
	codeUbyte: Unsigned, codeUshort: Unsigned, codeUint0: Unsigned, codeSmallUint: Unsigned, codeUint: Unsigned,
	codeUlong0: Unsigned, codeSmallUlong: Unsigned, codeUlong: Unsigned,
	codeByte: Signed, codeShort: Signed, codeSmallInt: Signed, codeInt: Signed, codeSmallLong: Signed, codeLong: Signed,
	codeFloat: Float, codeDouble: Double, codeDecimal32: Decimal, codeDecimal64: Decimal, codeDecimal128: Decimal,
	codeChar: Char, codeTimestamp: Timestamp, codeUUID: UUID,
	codeBinary8: Binary, codeBinary8 + wide: Binary, codeString8: String, codeString8 + wide: String,
	codeSymbol8: Symbol, codeSymbol8 + wide: Symbol, codeList0: List, codeList8: List, codeList8 + wide: List,
	codeMap8: Map, codeMap8 + wide: Map, codeArray8: Array, codeArray8 + wide: Array,
}

// A Value is a view of one valid encoded value. The zero Value is null. An accessor that does not match the value's
// kind returns its zero value.
type Value struct {
	code byte
	data []byte // what follows the format code
}

// Trusted returns the first value in b without validating it. b must have been validated before, or written by this
// package.
func Trusted(b []byte) Value {
	v, _ := next(b)
	return v
}

func next(b []byte) (Value, []byte) { return cut(b[0], b[1:]) }

func cut(code byte, b []byte) (Value, []byte) {
	size := widths[code>>4]
	if hasLength(code) {
		size += int(readLength(b, size))
	} else if code == codeDescribed && b[0] == codeSmallUlong {
		_, rest := next(b[2:])
		size = len(b) - len(rest)
	} else if code == codeDescribed {
		_, rest := next(b)
		_, rest = next(rest)
		size = len(b) - len(rest)
	}
	return Value{code, b[:size:size]}, b[size:]
}

// Kind returns the value's kind.
func (v Value) Kind() Kind {
	if v.data == nil {
		return Null
	}
	return kinds[v.code]
}

// IsNull reports whether the value is null or absent.
func (v Value) IsNull() bool { return v.Kind() == Null }

// IsText reports whether the value is a string or a symbol.
func (v Value) IsText() bool { return kinds[v.code] == String || kinds[v.code] == Symbol }

// Size returns the encoded size.
func (v Value) Size() int { return 1 + len(v.data) }

// Clone returns a copy that outlives the input.
func (v Value) Clone() Value { return Value{v.code, slices.Clone(v.data)} }

// Bool returns a boolean.
func (v Value) Bool() bool { return v.code == codeTrue || v.code == codeBool && v.data[0] != 0 }

func (v Value) bits() (n uint64) {
	for _, b := range v.data {
		n = n<<8 | uint64(b)
	}
	return n
}

// Uint returns an unsigned integer or a character.
func (v Value) Uint() uint64 {
	if kind := kinds[v.code]; kind != Unsigned && kind != Char {
		return 0
	}
	return v.bits()
}

// Int returns any integer, capped at the largest int64, or a timestamp in Unix milliseconds.
func (v Value) Int() int64 {
	if kind := kinds[v.code]; kind != Signed && kind != Timestamp {
		return int64(min(v.Uint(), math.MaxInt64))
	}
	unused := 64 - 8*len(v.data)
	return int64(v.bits()<<unused) >> unused
}

// Float returns a float or a double.
func (v Value) Float() float64 {
	switch v.code {
	case codeFloat:
		return float64(math.Float32frombits(binary.BigEndian.Uint32(v.data)))
	case codeDouble:
		return math.Float64frombits(v.bits())
	}
	return 0
}

// Bytes returns the content of a binary, string, symbol, UUID or decimal, without copying it.
func (v Value) Bytes() []byte {
	switch kinds[v.code] {
	case Binary, String, Symbol:
		return v.data[widths[v.code>>4]:]
	case UUID, Decimal:
		return v.data
	}
	return nil
}

// Text returns a copy of Bytes.
func (v Value) Text() string { return string(v.Bytes()) }

// Is reports whether the value is this string or symbol.
func (v Value) Is(text string) bool { return v.IsText() && string(v.Bytes()) == text }

// Described returns the descriptor and the inner value of a described value. For any other value it returns Unknown and
// the value itself.
func (v Value) Described() (Descriptor, Value) {
	if v.Kind() != Described {
		return Unknown, v
	}
	if b := v.data; b[0] == codeSmallUlong {
		return Descriptor(b[1]), Value{b[2], b[3:]}
	}
	descriptor, rest := next(v.data)
	inner := Value{rest[0], rest[1:]}
	if descriptor.Kind() == Symbol {
		return descriptors[string(descriptor.Bytes())], inner
	}
	return Descriptor(descriptor.Uint()), inner
}

// Descriptor returns the first result of Described.
func (v Value) Descriptor() Descriptor {
	d, _ := v.Described()
	return d
}

// content returns the element count and the encoded elements of a list, map or array.
func (v Value) content() (int, []byte) {
	if v.code < codeList8 {
		return 0, nil
	}
	width := widths[v.code>>4]
	return int(readLength(v.data[width:], width)), v.data[2*width:]
}

// Len returns the number of elements. A map has two for each entry.
func (v Value) Len() int {
	count, _ := v.content()
	return count
}

// Elements iterates over a list or an array. An array's descriptor is left out.
func (v Value) Elements() iter.Seq[Value] {
	return func(yield func(Value) bool) {
		count, b := v.content()
		array := v.Kind() == Array
		for array && count > 0 && b[0] == codeDescribed {
			_, b = next(b[1:])
		}
		var element Value
		for i := range count {
			if array && i > 0 {
				element, b = cut(element.code, b)
			} else {
				element, b = next(b)
			}
			if !yield(element) {
				return
			}
		}
	}
}

// Entries iterates over a map.
func (v Value) Entries() iter.Seq2[Value, Value] {
	return func(yield func(key, value Value) bool) {
		for _, b := v.content(); len(b) > 0 && kinds[v.code] == Map; {
			var key, value Value
			key, b = next(b)
			value, b = next(b)
			if !yield(key, value) {
				return
			}
		}
	}
}

// Get returns the entry of a map with this string or symbol as its key.
func (v Value) Get(key string) Value {
	for k, value := range v.Entries() {
		if k.Is(key) {
			return value
		}
	}
	return Value{}
}

// Has reports whether v is the given symbol, or a list or array that contains it.
func (v Value) Has(symbol string) bool {
	for element := range v.Elements() {
		if element.Is(symbol) {
			return true
		}
	}
	return v.Is(symbol)
}
