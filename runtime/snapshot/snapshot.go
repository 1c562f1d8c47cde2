package snapshot

import (
	"errors"

	"github.com/hyroute/hyroute/runtime/address"
)

// Codec writes or reads a sequence of values. After the first error, all reads yield zero values.
type Codec struct {
	b       []byte
	reading bool
	err     error
	version uint64
	series  *Series // nil unless the codec writes a record
}

// Version writes or reads the format version, which Since then refers to.
func (c *Codec) Version(v *uint64) {
	c.Uint64(v)
	c.version = *v
}

// Since reports whether the snapshot has the fields that were added in the given format version. A snapshot without a
// version has all fields.
func (c *Codec) Since(version uint64) bool { return c.version == 0 || c.version >= version }

// Writer returns a codec that writes.
func Writer() *Codec { return &Codec{} }

// WriterInto is Writer, but reuses the memory of buffer.
func WriterInto(buffer []byte) *Codec { return &Codec{b: buffer[:0]} }

// Reader returns a codec that reads b.
func Reader(b []byte) *Codec { return &Codec{b: b, reading: true} }

// Reading reports whether the codec reads rather than writes.
func (c *Codec) Reading() bool { return c.reading }

// Bytes returns the bytes written so far.
func (c *Codec) Bytes() []byte { return c.b }

// Err returns the first error. Call it after the last value, because unread bytes also count as an error.
func (c *Codec) Err() error {
	if c.err == nil && c.reading && len(c.b) > 0 {
		return errors.New("snapshot: bytes left over")
	}
	return c.err
}

// Fail records err unless there is an earlier error, and discards the buffer.
//
//go:noinline
func (c *Codec) Fail(err error) {
	if c.err == nil {
		c.err = err
	}
	c.b = nil
}

// Uint64 writes or reads a number as an unsigned LEB128 varint.
func (c *Codec) Uint64(v *uint64) {
	if !c.reading {
		x := *v
		for x >= 0x80 {
			c.b = append(c.b, byte(x)|0x80)
			x >>= 7
		}
		c.b = append(c.b, byte(x))
		return
	}
	*v = 0
	for shift := uint(0); ; shift += 7 {
		if len(c.b) == 0 || shift > 63 {
			c.Fail(errors.New("snapshot: cut short"))
			*v = 0
			return
		}
		x := c.b[0]
		c.b = c.b[1:]
		*v |= uint64(x&0x7f) << shift
		if x < 0x80 {
			return
		}
	}
}

// Uint32 writes or reads a 32-bit number as a varint.
//
//go:noinline
func (c *Codec) Uint32(v *uint32) {
	x := uint64(*v)
	c.Uint64(&x)
	*v = uint32(x)
}

// Byte writes or reads an 8-bit number as a varint.
//
//go:noinline
func (c *Codec) Byte(v *uint8) {
	x := uint64(*v)
	c.Uint64(&x)
	*v = uint8(x)
}

// Int writes or reads a non-negative int.
//
//go:noinline
func (c *Codec) Int(v *int) {
	x := uint64(*v)
	c.Uint64(&x)
	*v = int(x)
}

// Bool writes or reads a boolean.
//
//go:noinline
func (c *Codec) Bool(v *bool) {
	var x uint64
	if *v {
		x = 1
	}
	c.Uint64(&x)
	*v = x != 0
}

// String writes or reads a length-prefixed string.
func (c *Codec) String(v *string) {
	n := c.Length(len(*v))
	if !c.reading {
		c.b = append(c.b, *v...)
		return
	}
	*v = string(c.b[:n])
	c.b = c.b[n:]
}

// Address writes or reads an address, which may be zero.
func (c *Codec) Address(v *address.Address) {
	s := v.String()
	c.String(&s)
	if !c.reading {
		return
	}
	*v = address.Address{}
	if s != "" {
		a, err := address.Parse(s)
		if err != nil {
			c.Fail(err)
		}
		*v = a
	}
}

// Length writes n, or reads the number of elements that follow. Every element takes at least one byte, so a length
// above the number of remaining bytes is an error and yields 0.
func (c *Codec) Length(n int) int {
	x := uint64(n)
	c.Uint64(&x)
	if c.reading && x > uint64(len(c.b)) {
		c.Fail(errors.New("snapshot: a length is too large"))
		return 0
	}
	return int(x)
}

// Slice writes or reads a slice, element by element.
func Slice[T any](c *Codec, v *[]T, each func(*T)) {
	n := c.Length(len(*v))
	if c.reading {
		*v = nil
		if n > 0 {
			*v = make([]T, n)
		}
	}
	for i := range *v {
		each(&(*v)[i])
	}
}

const sealSize = 8

// sum is FNV-1a-64.
func sum(b []byte) uint64 {
	h := uint64(14695981039346656037)
	for _, c := range b {
		h = (h ^ uint64(c)) * 1099511628211
	}
	return h
}

// Seal appends a checksum to b, so that Unseal can detect corruption in storage.
func Seal(b []byte) []byte {
	h := sum(b)
	for i := range sealSize {
		b = append(b, byte(h>>(8*i)))
	}
	return b
}

// Unseal verifies and removes the checksum that Seal appended.
func Unseal(b []byte) ([]byte, error) {
	n := len(b) - sealSize
	if n < 0 {
		return nil, errors.New("snapshot: cut short")
	}
	h := sum(b[:n])
	for i, c := range b[n:] {
		if c != byte(h>>(8*i)) {
			return nil, errors.New("snapshot: damaged")
		}
	}
	return b[:n], nil
}
