package streams

import (
	"encoding/binary"
	"encoding/json"
	"time"
)

// Kind is the type of a packet.
type Kind uint8

// The kinds of packets.
const (
	KindOffer Kind = iota + 1
	KindData
	KindEnd
	KindCredit
	KindDone
	KindAbort
	KindPing
	KindPong
	KindCheck
	KindHash
	KindSkip
)

const (
	// Code marks a response with ID 0 as a packet. Runtimes without streams acknowledge and ignore it.
	Code = 101
	// MaxBody keeps a packet with its headers within one session chunk.
	MaxBody = 59_904
	// MaxTimeout bounds how long a receiver keeps the stream of an unreachable sender.
	MaxTimeout = time.Hour
	// MaxSize is the largest integer that JavaScript holds exactly.
	MaxSize = 1<<53 - 1

	headerSize   = 17
	receiverFlag = 0x80
)

// Packet is one message of a stream.
type Packet struct {
	Kind         Kind
	FromReceiver bool
	ID           uint64
	Offset       int64
	Body         []byte
}

// Header encodes the packet's header. The body follows it on the wire.
func (p Packet) Header() []byte {
	b := append(make([]byte, 0, headerSize), byte(p.Kind))
	if p.FromReceiver {
		b[0] |= receiverFlag
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, p.ID), uint64(p.Offset))
}

// Parse decodes a packet, whose body shares memory with b.
func Parse(b []byte) (p Packet, ok bool) {
	if len(b) < headerSize || len(b) > headerSize+MaxBody {
		return p, false
	}
	return Packet{
		Kind: Kind(b[0] &^ receiverFlag), FromReceiver: b[0]&receiverFlag != 0,
		ID: binary.BigEndian.Uint64(b[1:]), Offset: int64(binary.BigEndian.Uint64(b[9:])), Body: b[headerSize:],
	}, true
}

// Offer is the body of KindOffer.
type Offer struct {
	Name      string          `json:"name,omitempty"`
	Type      string          `json:"type,omitempty"`
	Size      *int64          `json:"size,omitempty"`
	Metadata  json.RawMessage `json:"metadata,omitempty"`
	Timeout   int64           `json:"timeout"` // in milliseconds
	RelayOnly bool            `json:"relayOnly,omitempty"`
	Resumable bool            `json:"resumable,omitempty"`
}

// ParseOffer decodes and validates an offer.
func ParseOffer(body []byte) (o Offer, ok bool) {
	err := json.Unmarshal(body, &o)
	return o, err == nil && o.Timeout > 0 && o.Timeout <= MaxTimeout.Milliseconds() && (o.Size == nil || *o.Size >= 0)
}

func (o Offer) timeout() time.Duration { return time.Duration(o.Timeout) * time.Millisecond }

// Length returns the declared size, or -1 if there is none.
func (o Offer) Length() int64 {
	if o.Size == nil {
		return -1
	}
	return *o.Size
}

// Allows reports whether the declared size permits the stream to reach total bytes and, if final is true, to end there.
func (o Offer) Allows(total int64, final bool) bool {
	return o.Size == nil || total == *o.Size || total < *o.Size && !final
}

// Abort is the body of KindAbort.
type Abort struct {
	Reason string `json:"reason"`
	Text   string `json:"text"`
}
