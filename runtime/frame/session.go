package frame

import (
	"encoding/binary"
	"errors"
)

// MaxHeader is the maximum size of a session frame's header in bytes, excluding its length field.
const MaxHeader = 4096

// MaxContinues is how many earlier incarnations a hello can name.
const MaxContinues = 8

// MaxLane is the maximum length of a lane's name in bytes.
const MaxLane = 64

const (
	flagVersion = 1 << 6
	flagLong    = 1 << 5
	flagChunk   = 1 << 4
	flagPing    = 1 << 3
	flagPong    = 1 << 2
	flagRun     = 1 << 1
	flagAckNow  = 1 << 0
)

// flagAckLater is stored in the flags of the first chunk, because the frame's flags have no free bit.
const flagAckLater = 1 << 6

// ChunkFlags describe the kind of a chunk.
type ChunkFlags uint8

// The flags of a chunk.
const (
	Begin  ChunkFlags = 1 << 0 // first chunk of a message
	End    ChunkFlags = 1 << 1 // last chunk of a message
	Tomb   ChunkFlags = 1 << 2 // tombstone: the message was given up, and the chunk has no payload
	Def    ChunkFlags = 1 << 3 // gives an index to a flow, which is a pair of sender and receiver addresses
	Taken  ChunkFlags = 1 << 4 // acknowledges messages out of order
	Refuse ChunkFlags = 1 << 5 // rejects a message that was received
)

// Features are the bits of Hello.Features that every supported release sets. They stand for TAKEN chunks, the flags
// ACK-NOW and ACK-LATER, and the code of a REFUSE from a full runtime.
const Features = 0b11110

// Outdated reports whether the sender's release is too old to be served.
func (h *Hello) Outdated() bool { return h.Features&Features != Features }

// FeatureRelayOnly in Hello.Features says that this run of the sender has no data channels.
const FeatureRelayOnly = 1 << 5

// Control reports whether the chunk carries control information instead of a part of a message.
func (f ChunkFlags) Control() bool { return f&(Def|Taken|Refuse) != 0 }

// HasPayload reports whether a chunk with these flags has payload bytes in the frame.
func (f ChunkFlags) HasPayload() bool { return f&(Tomb|Def|Taken|Refuse) == 0 }

func (f ChunkFlags) valid() bool {
	switch {
	case f&^(Begin|End|Tomb|Def|Taken|Refuse) != 0:
		return false
	case f&Def != 0:
		return f == Def
	case f&Refuse != 0:
		return f == Refuse
	case f&Taken != 0:
		return f == Taken
	}
	return true
}

// Continue declares that the sender's stream continues that of its earlier incarnation Inc: the chunks with numbers
// below Fork are the same in both.
type Continue struct{ Inc, Fork uint64 }

// Hello is the handshake part of a long header: the sender's view of the session (docs/internals/session.md).
type Hello struct {
	// Src is the sender's incarnation, and Dst the newest incarnation of the receiver that the sender knows. Have is
	// the incarnation whose stream the sender is receiving.
	Src, Dst, Have uint64
	Base           uint64     // the sender has released its chunks up to this number
	Continues      []Continue // earlier incarnations whose stream Src continues
	Set            uint8      // bit set of the paths that the session may use: 1 relay, 2 direct
	Lane           string     // the session's lane
	Window         uint64     // the sender's receive window in bytes
	Largest        uint64     // size of the largest message that the sender accepts
	Features       uint64     // bit set of the Feature constants
}

// Chunk describes one numbered chunk of a frame.
type Chunk struct {
	Flags    ChunkFlags
	Flow     uint64 // DEF and BEGIN
	From, To string // DEF, not parsed
	Inc      uint64 // REFUSE, TAKEN: incarnation of the receiver's stream
	Number   uint64 // REFUSE: the end of the refused message in that stream. TAKEN: the end of the range
	Code     uint8  // REFUSE
	Length   int    // payload bytes
	Count    uint64 // TAKEN: how many numbers the range has
}

// Header is a session frame without its payload.
type Header struct {
	Long       bool   // the frame has a Hello instead of a Tag
	Tag        uint32 // short frames
	Hello      Hello  // long frames
	Done, Seen uint64 // cumulative acknowledgements: of handled messages, and of received chunks
	Ping, Pong uint32 // nonce of a PING, and of the PING being answered; 0: none
	First      uint64 // number of the first chunk
	Chunks     []Chunk
	AckNow     bool // with chunks: do not delay their acknowledgement
	AckLater   bool // with chunks: nobody waits for their acknowledgement
}

// Tag returns the value that ties a short frame to one pair of incarnations: FNV-1a-32 over src and dst.
func Tag(src, dst uint64) uint32 {
	var b [16]byte
	binary.BigEndian.PutUint64(b[:], src)
	binary.BigEndian.PutUint64(b[8:], dst)
	h := uint32(2166136261)
	for _, c := range b {
		h = (h ^ uint32(c)) * 16777619
	}
	return h
}

// Append appends h, preceded by its length field. Each chunk with payload must have its Length set, and the caller
// appends the payloads in chunk order. If Read would reject the header's size or numbers, Append returns b unchanged
// and an error.
func (h *Header) Append(b []byte) ([]byte, error) {
	if !h.inRange() {
		return b, errNumber
	}
	start := len(b)
	b = h.appendBody(append(b, 0))
	size := len(b) - start - 1
	switch {
	case size > MaxHeader:
		return b[:start], errors.New("frame: header too long")
	case size < 1<<6:
		b[start] = byte(size)
	default: // the length field needs two bytes
		b = append(b, 0)
		copy(b[start+2:], b[start+1:])
		AppendVarint(b[:start], uint64(size))
	}
	return b, nil
}

// inRange reports whether Read would accept the numbers in h.
func (h *Header) inRange() bool {
	last := h.First + uint64(len(h.Chunks))
	switch {
	case h.Seen < h.Done || h.Seen > MaxVarint:
		return false
	case len(h.Chunks) > 0 && (h.First == 0 || h.First > MaxVarint || last > MaxVarint):
		return false
	case h.Long && !h.Hello.inRange():
		return false
	}
	for i := range h.Chunks {
		c := &h.Chunks[i]
		if !c.Flags.valid() || c.Flow > MaxVarint || max(c.Number, c.Count) > MaxVarint || c.Length < 0 ||
			!c.Flags.HasPayload() && c.Length > 0 {
			return false
		}
	}
	return true
}

func (h *Hello) inRange() bool {
	for _, c := range h.Continues {
		if c.Fork > MaxVarint {
			return false
		}
	}
	return h.Src != 0 && h.Base <= MaxVarint && len(h.Continues) <= MaxContinues && h.Set >= 1 && h.Set <= 3 &&
		len(h.Lane) <= MaxLane && h.Window <= MaxVarint && h.Largest <= MaxVarint && h.Features <= MaxVarint
}

func (h *Header) appendBody(b []byte) []byte {
	flags := byte(flagVersion)
	if h.Long {
		flags |= flagLong
	}
	if len(h.Chunks) > 0 {
		flags |= flagChunk
	}
	if len(h.Chunks) > 1 {
		flags |= flagRun
	}
	if len(h.Chunks) > 0 && h.AckNow {
		flags |= flagAckNow
	}
	if h.Ping != 0 {
		flags |= flagPing
	}
	if h.Pong != 0 {
		flags |= flagPong
	}
	b = append(b, flags)
	if h.Long {
		b = h.Hello.append(b)
	} else {
		b = binary.BigEndian.AppendUint32(b, h.Tag)
	}
	b = AppendVarint(AppendVarint(b, h.Done), h.Seen-h.Done)
	if h.Ping != 0 {
		b = binary.BigEndian.AppendUint32(b, h.Ping)
	}
	if h.Pong != 0 {
		b = binary.BigEndian.AppendUint32(b, h.Pong)
	}
	if len(h.Chunks) == 0 {
		return b
	}
	b = AppendVarint(b, h.First)
	run := len(h.Chunks) > 1
	if run {
		b = AppendVarint(b, uint64(len(h.Chunks)))
	}
	first := len(b)
	for i := range h.Chunks {
		b = h.Chunks[i].append(b, run)
	}
	if h.AckLater {
		b[first] |= flagAckLater
	}
	return b
}

func (h *Hello) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, h.Src)
	b = binary.BigEndian.AppendUint64(b, h.Dst)
	b = binary.BigEndian.AppendUint64(b, h.Have)
	b = AppendVarint(b, h.Base)
	b = append(b, byte(len(h.Continues)))
	for _, c := range h.Continues {
		b = binary.BigEndian.AppendUint64(b, c.Inc)
		b = AppendVarint(b, c.Fork)
	}
	b = appendString(append(b, h.Set), h.Lane)
	b = AppendVarint(b, h.Window)
	b = AppendVarint(b, h.Largest)
	return AppendVarint(b, h.Features)
}

func appendString(b []byte, s string) []byte {
	return append(AppendVarint(b, uint64(len(s))), s...)
}

func stringSize(s string) int { return varintSize(uint64(len(s))) + len(s) }

func (c *Chunk) append(b []byte, run bool) []byte {
	b = append(b, byte(c.Flags))
	if c.Flags&Def != 0 {
		b = AppendVarint(b, c.Flow)
		b = appendString(b, c.From)
		b = appendString(b, c.To)
	}
	if c.Flags&Refuse != 0 {
		b = binary.BigEndian.AppendUint64(b, c.Inc)
		b = append(AppendVarint(b, c.Number), c.Code)
	}
	if c.Flags&Taken != 0 {
		b = binary.BigEndian.AppendUint64(b, c.Inc)
		b = AppendVarint(AppendVarint(b, c.Number), c.Count)
	}
	if c.Flags&Begin != 0 {
		b = AppendVarint(b, c.Flow)
	}
	if run && c.Flags.HasPayload() {
		b = AppendVarint(b, uint64(c.Length))
	}
	return b
}

// HeadSize returns the size of a session frame's header, including the length field. It returns 0 if f is shorter than
// the declared header, or if the declared length is 0 or above MaxHeader.
func HeadSize(f []byte) int {
	size, n := Varint(f)
	if n == 0 || size == 0 || size > MaxHeader || size > uint64(len(f)-n) {
		return 0
	}
	return n + int(size)
}

// HasPing reports whether a session frame carries a PING. The frame may be encrypted.
func HasPing(f []byte) bool { return hasFlag(f, flagPing) }

// hasFlag reports whether a session frame's header has a flag, without decoding the rest.
func hasFlag(f []byte, flag byte) bool {
	_, n := Varint(f)
	return n > 0 && n < len(f) && f[n]&flag != 0
}

// Size returns the encoded size of the chunk's descriptor in a frame with several chunks.
func (c *Chunk) Size() int {
	n := 1
	if c.Flags&Def != 0 {
		n += varintSize(c.Flow) + stringSize(c.From) + stringSize(c.To)
	}
	if c.Flags&Refuse != 0 {
		n += 8 + varintSize(c.Number) + 1
	}
	if c.Flags&Taken != 0 {
		n += 8 + varintSize(c.Number) + varintSize(c.Count)
	}
	if c.Flags&Begin != 0 {
		n += varintSize(c.Flow)
	}
	if c.Flags.HasPayload() {
		n += varintSize(uint64(c.Length))
	}
	return n
}
