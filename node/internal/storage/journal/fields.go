package journal

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// An Encoder appends the fields of an entry. A Decoder has the matching methods.
type Encoder []byte

// Uint appends a varint.
func (e Encoder) Uint(n uint64) Encoder { return binary.AppendUvarint(e, n) }

// Int appends a zigzag varint.
func (e Encoder) Int(n int64) Encoder { return binary.AppendVarint(e, n) }

// Bytes appends a length and the bytes.
func (e Encoder) Bytes(b []byte) Encoder { return append(e.Uint(uint64(len(b))), b...) }

// Strings appends each string like Bytes.
func (e Encoder) Strings(all ...string) Encoder {
	for _, s := range all {
		e = append(e.Uint(uint64(len(s))), s...)
	}
	return e
}

// Flags appends a Uint with one bit for each flag, the first one lowest.
func (e Encoder) Flags(flags ...bool) Encoder {
	var bits uint64
	for i, set := range flags {
		if set {
			bits |= 1 << i
		}
	}
	return e.Uint(bits)
}

// Time appends Unix milliseconds, or 0 for the zero time.
func (e Encoder) Time(t time.Time) Encoder {
	if t.IsZero() {
		return e.Int(0)
	}
	return e.Int(max(t.UnixMilli(), 1))
}

// Destination appends a destination.
func (e Encoder) Destination(d address.Destination) Encoder {
	return e.Uint(uint64(d.Routing)).Flags(d.Temporary).Strings(d.Host, d.Name, d.Queue, d.Parameters)
}

// A Decoder reads fields. After an error it returns zeros.
type Decoder struct {
	rest   []byte
	failed bool
}

// NewDecoder returns a Decoder for fields that were stored elsewhere than in an entry.
func NewDecoder(fields []byte) *Decoder { return &Decoder{rest: fields} }

// Err returns an ErrDamaged if any field was invalid.
func (d *Decoder) Err() error {
	if d.failed {
		return fmt.Errorf("%w: an entry is malformed", ErrDamaged)
	}
	return nil
}

// Require marks the Decoder as failed unless ok is true, and reports whether the Decoder is still valid.
func (d *Decoder) Require(ok bool) bool {
	if !ok {
		d.rest = nil
		d.failed = true
	}
	return !d.failed
}

// More reports whether fields are left, as when an entry ends with optional ones.
func (d *Decoder) More() bool { return len(d.rest) > 0 }

func (d *Decoder) take(n uint64) (field []byte) {
	if n == 0 {
		return nil
	}
	if d.Require(n <= uint64(len(d.rest))) {
		field = d.rest[:n:n]
		d.rest = d.rest[n:]
	}
	return field
}

// Uint reads a varint.
func (d *Decoder) Uint() uint64 {
	n, size := binary.Uvarint(d.rest)
	if d.Require(size > 0) {
		d.rest = d.rest[size:]
	}
	return n
}

// Int reads a zigzag varint.
func (d *Decoder) Int() int64 {
	n := d.Uint()
	return int64(n>>1) ^ -int64(n&1)
}

// Count reads the length that precedes a list. The Decoder fails if fewer bytes than that are left.
func (d *Decoder) Count() int {
	n := d.Uint()
	valid := d.Require(n <= uint64(len(d.rest)))
	if valid {
		return int(n)
	}
	return 0
}

// Bytes reads a length and that many bytes. The result shares memory with the input.
func (d *Decoder) Bytes() []byte { return d.take(d.Uint()) }

// Strings reads strings.
func (d *Decoder) Strings(all ...*string) {
	for _, s := range all {
		*s = string(d.Bytes())
	}
}

// Flags reads flags.
func (d *Decoder) Flags(flags ...*bool) {
	bits := d.Uint()
	for i, flag := range flags {
		*flag = bits&(1<<i) != 0
	}
}

// Time reads a time.
func (d *Decoder) Time() time.Time {
	if ms := d.Int(); ms != 0 {
		return time.UnixMilli(ms)
	}
	return time.Time{}
}

// Destination reads a destination.
func (d *Decoder) Destination() (to address.Destination) {
	to.Routing = address.Routing(d.Uint())
	d.Flags(&to.Temporary)
	d.Strings(&to.Host, &to.Name, &to.Queue, &to.Parameters)
	return to
}
