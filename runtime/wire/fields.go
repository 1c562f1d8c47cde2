package wire

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
)

// mode is the purpose of a pass over a type's field list.
type mode uint8

const (
	writing mode = iota
	reading
	asking // finds out whether the list has the key in fields.key
)

// fields writes or reads the field list of one type. Its methods are called once per field, in the order of the keys on
// the line. The logic that they share is in begin, to keep the WebAssembly module small.
type fields struct {
	mode mode
	out  []byte // writing: the output

	rest      []byte // reading: the unread fields, each preceded by a space
	raw       []byte // reading: the current value, or the rest of a list
	key       string // reading: the current key; asking: the key to look for
	code      Code   // reading: the error; once it is set, nothing more is read
	why       string
	known     bool // asking: the key was found
	addresses *addresses
}

// line writes or reads a whole line. keys lists the keys in order, separated by spaces, and values has a pointer for
// each key. The pointer's type selects the encoding. The types bits and steps select an encoding other than that of
// their underlying type.
func (f *fields) line(verb, keys string, values ...any) {
	if f.mode == writing {
		f.out = append(f.out, verb...)
	}
	for _, value := range values {
		key := keys
		if i := strings.IndexByte(keys, ' '); i >= 0 {
			key = keys[:i]
			keys = keys[i+1:]
		}
		switch v := value.(type) {
		case *uint64:
			f.number(key, v)
		case *address.Address:
			f.address(key, v)
		case *string:
			f.text(key, v)
		case *bool:
			f.flag(key, v)
		case *int:
			f.count(key, v)
		case *[]byte:
			f.bytes(key, v)
		case *engine.Instant:
			f.time(key, (*uint64)(v))
		case *engine.Status:
			f.word(key, (*uint8)(v), statuses)
		case *engine.Wish:
			f.wish(key, v)
		case *[]address.Address:
			f.addressList(key, v)
		case *[]string:
			f.textList(key, v)
		case *[]engine.Part:
			f.parts(key, v)
		case *bits:
			f.bits(key, (*uint64)(v))
		case *steps:
			f.steps(key, (*[]uint8)(v))
		}
	}
}

type (
	bits  uint64  // random bits, encoded in hex
	steps []uint8 // routing steps, encoded as a list of numbers
)

// begin starts a field and reports whether there is a value to process. When writing, it appends the key unless the
// value is empty. When reading, it puts the value in f.raw if key is the next key on the line.
func (f *fields) begin(key string, empty bool) bool {
	switch f.mode {
	case writing:
		if !empty {
			f.out = append(f.out, ' ')
			f.out = append(f.out, key...)
			f.out = append(f.out, '=')
		}
		return !empty
	case asking:
		f.known = f.known || key == f.key
		return false
	}
	rest := f.rest
	n := len(key)
	if f.code != "" || len(rest) < n+2 || rest[n+1] != '=' || rest[0] != ' ' || string(rest[1:n+1]) != key {
		return false
	}
	rest = rest[n+2:]
	end := bytes.IndexByte(rest, ' ')
	if end < 0 {
		end = len(rest)
	}
	f.key = key
	f.raw = rest[:end]
	f.rest = rest[end:]
	if end == 0 {
		f.fail(BadValue, "empty: leave the key out")
	}
	return end > 0
}

// require is like begin for a mandatory field.
func (f *fields) require(key string) bool {
	if f.begin(key, false) {
		return true
	}
	if f.mode == reading && f.code == "" {
		f.key = key
		f.fail(MissingKey, "missing, or not in its place")
	}
	return false
}

// fail records an error for the current value. It does nothing if why is empty.
func (f *fields) fail(code Code, why string) {
	if why != "" {
		f.code = code
		f.why = why
	}
}

func (f *fields) putNumber(v uint64) { f.out = strconv.AppendUint(f.out, v, 10) }

func (f *fields) getNumber(raw []byte, limit uint64) uint64 {
	v, why := readNumber(raw, limit)
	f.fail(BadValue, why)
	return v
}

// notZero rejects an explicit zero, because the canonical encoding omits the key.
func (f *fields) notZero(zero bool) {
	if zero && f.code == "" {
		f.fail(BadValue, "zero: leave the key out")
	}
}

// number writes or reads a decimal number. Zero is omitted.
func (f *fields) number(key string, v *uint64) {
	if !f.begin(key, *v == 0) {
		return
	}
	if f.mode == writing {
		f.putNumber(*v)
		return
	}
	*v = f.getNumber(f.raw, MaxNumber)
	f.notZero(*v == 0)
}

// time writes or reads a time in milliseconds. Zero is omitted. A time above MaxNumber is written as MaxNumber, which
// is equivalent because neither is ever reached.
func (f *fields) time(key string, v *uint64) {
	if f.mode == writing && *v > MaxNumber {
		last := uint64(MaxNumber)
		v = &last
	}
	f.number(key, v)
}

// count is like number for an int.
func (f *fields) count(key string, v *int) {
	n := uint64(*v)
	f.number(key, &n)
	if f.mode != reading {
		return // a value being written may be shared, so it must not be stored to
	}
	if n > maxInt {
		n = 0
		f.fail(BadValue, excerpt(f.raw)+" is too large")
	}
	*v = int(n)
}

// maxInt is the largest int. It is less than MaxNumber on 32-bit platforms.
const maxInt = uint64(^uint(0) >> 1)

// always writes or reads a mandatory number, which may be zero.
func (f *fields) always(key string, v *uint64) {
	if !f.require(key) {
		return
	}
	if f.mode == writing {
		f.putNumber(*v)
		return
	}
	*v = f.getNumber(f.raw, MaxNumber)
}

// flag writes or reads a boolean: 1 for true, omitted for false.
func (f *fields) flag(key string, v *bool) {
	if f.begin(key, !*v) && f.only("1") {
		*v = true
	}
}

// only writes or reads a field that has one possible value. When writing, it appends word and returns false. When
// reading, it reports whether the value is word.
func (f *fields) only(word string) bool {
	if f.mode == writing {
		f.out = append(f.out, word...)
		return false
	}
	if string(f.raw) != word {
		f.fail(BadValue, "if it is not left out, it is "+word)
	}
	return f.code == ""
}

// text writes or reads a string. The empty string is omitted.
func (f *fields) text(key string, v *string) {
	if !f.begin(key, *v == "") {
		return
	}
	if f.mode == writing {
		f.out = appendText(f.out, *v, false)
		return
	}
	*v = f.getText(f.raw, false)
}

func (f *fields) getText(raw []byte, inList bool) string {
	s, why := readText(raw, inList)
	f.fail(BadValue, why)
	return s
}

// word writes or reads a mandatory enum, whose value is an index into words. An out-of-range value is not written, so
// the reader reports a missing key.
func (f *fields) word(key string, v *uint8, words []string) {
	if f.mode == writing && int(*v) >= len(words) || !f.require(key) {
		return
	}
	if f.mode == writing {
		f.out = append(f.out, words[*v]...)
		return
	}
	why := excerpt(f.raw) + " is none of"
	for i, w := range words {
		if string(f.raw) == w {
			*v = uint8(i)
			return
		}
		why += " " + w
	}
	f.fail(BadValue, why)
}

// bits writes or reads 64 bits as 16 hex digits. Zero is omitted.
func (f *fields) bits(key string, v *uint64) {
	if !f.begin(key, *v == 0) {
		return
	}
	var space [8]byte
	if f.mode == writing {
		for i := range space {
			space[i] = byte(*v >> (56 - 8*i))
		}
		f.out = appendHex(f.out, space[:])
		return
	}
	if len(f.raw) != 16 {
		f.fail(BadValue, "64 bits are 16 hex digits")
		return
	}
	for _, c := range f.getHex(space[:0]) {
		*v = *v<<8 | uint64(c)
	}
	f.notZero(*v == 0)
}

func (f *fields) getHex(b []byte) []byte {
	data, why := readHex(b, f.raw)
	f.fail(BadValue, why)
	return data
}

// bytes writes or reads bytes as lower-case hex. An empty slice is omitted.
func (f *fields) bytes(key string, v *[]byte) {
	if !f.begin(key, len(*v) == 0) {
		return
	}
	if f.mode == writing {
		f.out = appendHex(f.out, *v)
		return
	}
	*v = f.getHex(make([]byte, 0, len(f.raw)/2))
}

// address writes or reads an address in canonical form. The zero Address is omitted.
func (f *fields) address(key string, v *address.Address) {
	if !f.begin(key, v.IsZero()) {
		return
	}
	if f.mode == writing {
		f.out = appendText(f.out, v.String(), false)
		return
	}
	*v = f.getAddress(f.raw, false)
}

func (f *fields) getAddress(raw []byte, inList bool) address.Address {
	slot := f.addresses.slot(raw)
	if slot.raw != "" && slot.raw == string(raw) && slot.inList == inList {
		return slot.address
	}
	s := f.getText(raw, inList)
	if f.code != "" {
		return address.Address{}
	}
	a, err := address.Parse(s)
	if err != nil {
		f.fail(BadAddress, err.Error())
		return address.Address{}
	}
	*slot = parsed{raw: string(raw), inList: inList, address: a}
	return a
}
