package frame

import (
	"encoding/binary"
	"errors"
)

var (
	errShort   = errors.New("frame: header ends too early")
	errLong    = errors.New("frame: bytes left over after the header")
	errFlags   = errors.New("frame: unknown flags")
	errPayload = errors.New("frame: payload and lengths differ")
	errNumber  = errors.New("frame: a number is out of range")
)

// Read parses the header in head, which includes the length field. payload is the number of bytes that follow the
// header in the frame. Read fails if the header is truncated, has unknown flags, or has lengths that do not add up to
// payload.
func Read(head []byte, payload int) (h Header, err error) {
	if err = h.Read(head, payload); err != nil {
		return Header{}, err
	}
	return h, nil
}

// Read is like the function Read, but parses into h and reuses the memory of h.Chunks. After an error, the contents of
// h are undefined.
func (h *Header) Read(head []byte, payload int) error { return h.read(head, payload, 0) }

func (h *Header) read(head []byte, payload int, ignoredFlags uint8) error {
	*h = Header{Chunks: h.Chunks[:0]}
	if n := HeadSize(head); n == 0 || n != len(head) {
		return errShort
	}
	if payload < 0 {
		return errPayload
	}
	_, n := Varint(head)
	r := reader{b: head, at: n}
	err := r.header(h, r.u8()&^ignoredFlags, payload)
	switch {
	case r.err != nil:
		return r.err
	case err != nil:
		return err
	case r.at < len(r.b):
		return errLong
	}
	return nil
}

// Quote identifies a frame with chunks from the first bytes that a NOTICE quotes.
type Quote struct {
	Src         uint64 // long frames
	Tag         uint32 // short frames
	First, Last uint64 // chunk numbers of a short frame
}

// ReadQuote parses the quoted start of a frame. It reports false if the frame has no chunks or the quote is too short.
func ReadQuote(start []byte) (q Quote, ok bool) {
	r := reader{b: start}
	r.varint() // header length
	flags := r.u8()
	if flags&^(flagRun|flagLong|flagAckNow|flagEncrypted) != flagVersion|flagChunk {
		return q, false
	}
	if flags&flagLong != 0 {
		q.Src = r.u64()
		return q, r.err == nil
	}
	q.Tag = r.u32()
	r.varint() // done
	r.varint() // seen
	q.First = r.varint()
	q.Last = q.First
	if flags&flagRun != 0 {
		q.Last += r.varint() - 1
	}
	return q, r.err == nil
}

// reader decodes values from b. The first truncated or out-of-range value sets err, and all later reads return
// zero. The reader advances an index instead of reslicing b, because a pointer write costs a write barrier while the
// garbage collector runs.
type reader struct {
	b   []byte
	at  int
	err error
}

func (r *reader) fail(why error) {
	if r.err == nil {
		r.err = why
	}
	r.at = len(r.b)
}

func (r *reader) take(n int) []byte {
	if len(r.b)-r.at < n {
		r.fail(errShort)
	}
	if r.err != nil {
		return nil
	}
	b := r.b[r.at : r.at+n]
	r.at += n
	return b
}

func (r *reader) u8() byte {
	if r.at >= len(r.b) {
		r.fail(errShort)
		return 0
	}
	c := r.b[r.at]
	r.at++
	return c
}

func (r *reader) u32() uint32 {
	b := r.take(4)
	if b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (r *reader) u64() uint64 {
	b := r.take(8)
	if b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

func (r *reader) varint() uint64 {
	if r.at < len(r.b) && r.b[r.at] < 1<<6 {
		r.at++
		return uint64(r.b[r.at-1])
	}
	v, n := Varint(r.b[r.at:])
	if n == 0 {
		r.fail(errShort)
		return 0
	}
	r.at += n
	return v
}

func (r *reader) string(limit int) string {
	n := r.varint()
	if n > uint64(limit) {
		r.fail(errNumber)
		return ""
	}
	return string(r.take(int(n)))
}

func (r *reader) header(h *Header, flags uint8, payload int) error {
	if flags&0xc0 != flagVersion || flags&(flagRun|flagAckNow) != 0 && flags&flagChunk == 0 {
		return errFlags
	}
	h.AckNow = flags&flagAckNow != 0
	h.Long = flags&flagLong != 0
	if h.Long {
		h.Hello = r.hello()
	} else {
		h.Tag = r.u32()
	}
	h.Done = r.varint()
	h.Seen = h.Done + r.varint()
	if h.Seen > MaxVarint {
		return errNumber
	}
	if flags&flagPing != 0 {
		h.Ping = r.u32()
		if h.Ping == 0 {
			r.fail(errNumber)
		}
	}
	if flags&flagPong != 0 {
		h.Pong = r.u32()
		if h.Pong == 0 {
			r.fail(errNumber)
		}
	}
	if flags&flagChunk != 0 {
		return r.chunks(h, flags&flagRun != 0, payload)
	}
	return nil
}

func (r *reader) hello() (h Hello) {
	h.Src = r.u64()
	h.Dst = r.u64()
	h.Have = r.u64()
	h.Base = r.varint()
	count := int(r.u8())
	if count > MaxContinues || h.Src == 0 {
		r.fail(errNumber)
		return h
	}
	for range count {
		c := Continue{Inc: r.u64()}
		c.Fork = r.varint()
		h.Continues = append(h.Continues, c)
	}
	h.Set = r.u8()
	if h.Set == 0 || h.Set > 3 {
		r.fail(errNumber)
	}
	h.Lane = r.string(MaxLane)
	h.Window = r.varint()
	h.Largest = r.varint()
	h.Features = r.varint()
	return h
}

// clear resets c to the zero Chunk. The strings are rarely set, and testing them is cheaper than overwriting them.
func (c *Chunk) clear() {
	if c.From != "" || c.To != "" {
		c.From, c.To = "", ""
	}
	c.Flags = 0
	c.Flow = 0
	c.Inc = 0
	c.Number = 0
	c.Code = 0
	c.Length = 0
	c.Count = 0
}

func (r *reader) chunks(h *Header, run bool, payload int) error {
	h.First = r.varint()
	count := uint64(1)
	if run {
		count = r.varint()
	}
	// A descriptor takes at least one byte.
	if count == 0 || count > uint64(len(r.b)-r.at) {
		return errShort
	}
	if h.First == 0 || h.First > MaxVarint-count {
		return errNumber
	}
	if uint64(cap(h.Chunks)) < count {
		h.Chunks = make([]Chunk, count)
	}
	h.Chunks = h.Chunks[:count]
	left := payload
	for i := range h.Chunks {
		c := &h.Chunks[i]
		c.clear()
		c.Flags = ChunkFlags(r.u8())
		if i == 0 {
			h.AckLater = c.Flags&flagAckLater != 0
			c.Flags = c.Flags &^ flagAckLater
		}
		if !c.Flags.valid() {
			return errFlags
		}
		if c.Flags&Def != 0 {
			c.Flow = r.varint()
			c.From, c.To = r.string(MaxHeader), r.string(MaxHeader)
		}
		if c.Flags&Refuse != 0 {
			c.Inc = r.u64()
			c.Number = r.varint()
			c.Code = r.u8()
		}
		if c.Flags&Taken != 0 {
			c.Inc = r.u64()
			c.Number = r.varint()
			c.Count = r.varint()
		}
		if c.Flags&Begin != 0 {
			c.Flow = r.varint()
		}
		if c.Flags.HasPayload() {
			size := uint64(left)
			if run {
				size = r.varint()
			}
			if size > uint64(left) {
				return errPayload
			}
			c.Length = int(size)
			left -= c.Length
		}
	}
	if left != 0 {
		return errPayload
	}
	return nil
}
