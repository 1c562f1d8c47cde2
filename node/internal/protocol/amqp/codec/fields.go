package codec

import (
	"encoding/binary"
	"math"
)

// Optional is a number whose absence does not mean zero.
type Optional struct {
	N   uint32
	Set bool
}

// Some returns an Optional that is set.
func Some(n uint32) Optional { return Optional{n, true} }

// Or returns the number, or fallback if it is absent.
func (o Optional) Or(fallback uint32) uint32 {
	if o.Set {
		return o.N
	}
	return fallback
}

// fields reads or writes a composite, so that each type lists its fields once for both directions.
type fields struct {
	writing   bool
	b         []byte // the output, or the fields not yet read
	index     int
	mandatory bool // the next field is required

	input Value
	name  string
	err   error

	start, end, count int // of the written list, without its trailing nulls
}

func (f *fields) begin(d Descriptor, name string) {
	if f.writing {
		f.b, f.start = BeginCompound(AppendDescriptor(f.b, d), List)
		f.end = len(f.b)
	} else if got, list := f.input.Described(); got != d || list.Kind() != List {
		f.err = malformed("expected a value of type %s", name)
	} else {
		_, f.b = list.content()
		f.name = name
	}
}

func (f *fields) required() *fields {
	f.mandatory = true
	return f
}

func (f *fields) fail(problem string) {
	if f.err == nil {
		f.err = malformed("field %d of %s %s", f.index, f.name, problem)
	}
}

func (f *fields) next() (v Value) {
	f.index++
	if len(f.b) > 0 {
		v, f.b = next(f.b)
	}
	if f.mandatory && v.IsNull() {
		f.fail("is required")
	}
	f.mandatory = false
	return v
}

// read returns the next field. Strings and symbols are interchangeable, because clients mix them up.
func (f *fields) read(kind Kind) Value {
	v := f.next()
	if got := v.Kind(); got == kind || got == Null || v.IsText() && (kind == String || kind == Symbol) {
		return v
	}
	f.fail("has the wrong type")
	return Value{}
}

func (f *fields) readNumber(limit uint64) Optional {
	v := f.read(Unsigned)
	n := v.Uint()
	if n > limit {
		f.fail("is out of range")
	}
	return Optional{uint32(n), !v.IsNull()}
}

// advance moves to the next field, and reports whether it must be written. If not, it writes null.
func (f *fields) advance(set bool) bool {
	f.index++
	set = set || f.mandatory
	f.mandatory = false
	if !set {
		f.b = append(f.b, codeNull)
	}
	return set
}

func (f *fields) wrote(b []byte) {
	f.b = b
	f.end = len(b)
	f.count = f.index
}

func (f *fields) value(v *Value) {
	if !f.writing {
		*v = f.next()
	} else if f.advance(!v.IsNull()) {
		f.wrote(AppendValue(f.b, *v))
	}
}

func (f *fields) typed(v *Value, kind Kind) {
	if f.writing {
		f.value(v)
	} else {
		*v = f.read(kind)
	}
}

func (f *fields) text(s *string, kind Kind) {
	if !f.writing {
		*s = f.read(kind).Text()
	} else if f.advance(*s != "") {
		f.wrote(AppendText(f.b, kind, *s))
	}
}

func (f *fields) binary(b *[]byte) {
	if !f.writing {
		*b = f.read(Binary).Bytes()
	} else if f.advance(*b != nil) {
		f.wrote(append(AppendPrefix(f.b, Binary, len(*b)), *b...))
	}
}

func (f *fields) flag(set *bool) {
	if !f.writing {
		*set = f.read(Bool).Bool()
	} else if f.advance(*set) {
		f.wrote(AppendBool(f.b, *set))
	}
}

func (f *fields) ubyte(n *uint8) {
	if !f.writing {
		*n = uint8(f.readNumber(math.MaxUint8).N)
	} else if f.advance(*n != 0) {
		f.wrote(append(f.b, codeUbyte, *n))
	}
}

func (f *fields) uint(n *uint32) {
	if !f.writing {
		*n = f.readNumber(math.MaxUint32).N
	} else if f.advance(*n != 0) {
		f.wrote(appendUint(f.b, *n))
	}
}

func (f *fields) ulong(n *uint64) {
	if !f.writing {
		*n = f.read(Unsigned).Uint()
	} else if f.advance(*n != 0) {
		f.wrote(AppendUlong(f.b, *n))
	}
}

func (f *fields) timestamp(ms *int64) {
	if !f.writing {
		*ms = f.read(Timestamp).Int()
	} else if f.advance(*ms != 0) {
		f.wrote(binary.BigEndian.AppendUint64(append(f.b, codeTimestamp), uint64(*ms)))
	}
}

func (f *fields) optional(o *Optional, code byte) {
	switch {
	case !f.writing:
		*o = f.readNumber(1<<(8*widths[code>>4]) - 1)
	case !f.advance(o.Set):
	case code == codeUbyte:
		f.wrote(append(f.b, code, byte(o.N)))
	case code == codeUshort:
		f.wrote(binary.BigEndian.AppendUint16(append(f.b, code), uint16(o.N)))
	default:
		f.wrote(appendUint(f.b, o.N))
	}
}
