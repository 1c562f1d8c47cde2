package feedwire

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hyroute/hyroute/runtime/frame"
)

// Kind is the first byte of a FEED envelope, in both directions.
const Kind = 0x04

// KeySize is the size of a feed's key in bytes.
const KeySize = 16

// MaxNumber is the highest feed number and origin, so that JavaScript can read them.
const MaxNumber = 1<<53 - 1

// Values of the field socket in a member's requests.
const (
	Encrypted = "encrypted"
	Plain     = "plain"
)

const nonceSize = 12

var errMalformed = errors.New("malformed FEED envelope")

// Is reports whether a binary message is a FEED envelope.
func Is(envelope []byte) bool { return len(envelope) > 0 && envelope[0] == Kind }

// A Header begins a packet. A member reports its position by sending back the header of the last packet it applied.
type Header struct {
	Feed   uint64 // identifies the membership
	Origin uint64 // the node that has the room, or 0 for the member's own node
	Index  uint64
	Prompt bool // somebody waits for the report
}

// Append encodes the header.
func (h Header) Append(out []byte) []byte {
	position := 2 * h.Index
	if h.Prompt {
		position++
	}
	out = append(out, Kind)
	out = frame.AppendVarint(out, h.Feed)
	out = frame.AppendVarint(out, h.Origin)
	return frame.AppendVarint(out, position)
}

// ReadHeader decodes the header at the start of an envelope, and returns its size.
func ReadHeader(envelope []byte) (h Header, size int, err error) {
	if !Is(envelope) {
		return h, 0, errMalformed
	}
	var numbers [3]uint64
	size = 1
	for i := range numbers {
		number, length := frame.Varint(envelope[size:])
		if length == 0 {
			return h, 0, errMalformed
		}
		numbers[i] = number
		size += length
	}
	return Header{Feed: numbers[0], Origin: numbers[1], Index: numbers[2] / 2, Prompt: numbers[2]%2 == 1}, size, nil
}

// A Cipher encrypts or decrypts the packets of one feed. It is not safe for concurrent use.
type Cipher struct {
	gcm   cipher.AEAD // nil in a feed without encryption
	nonce [nonceSize]byte
}

// NewCipher returns the cipher for a key. Without a key, packets are not encrypted.
func NewCipher(key []byte) (*Cipher, error) {
	if len(key) == 0 {
		return &Cipher{}, nil
	}
	if len(key) != KeySize {
		return nil, fmt.Errorf("the key of a feed has %d bytes; expected %d", len(key), KeySize)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCM(block)
	return &Cipher{gcm: gcm}, err
}

// Seal returns the envelope of a packet, and reuses the memory of space for it. The index is the nonce, so the caller
// must seal each index only once.
func (c *Cipher) Seal(space []byte, h Header, records [][]byte) []byte {
	envelope := h.Append(space[:0])
	size := len(envelope)
	for _, record := range records {
		envelope = append(envelope, record...)
	}
	if c.gcm == nil {
		return envelope
	}
	return c.gcm.Seal(envelope[:size], c.nonceOf(h), envelope[size:], envelope[:size])
}

// Open returns the header of a packet, and its records. It decrypts them in place, so it overwrites the envelope.
func (c *Cipher) Open(envelope []byte) (h Header, records []byte, err error) {
	h, size, err := ReadHeader(envelope)
	if err != nil {
		return h, nil, err
	}
	records = envelope[size:]
	if c.gcm == nil {
		return h, records, nil
	}
	records, err = c.gcm.Open(records[:0], c.nonceOf(h), records, envelope[:size])
	return h, records, err
}

func (c *Cipher) nonceOf(h Header) []byte {
	binary.BigEndian.PutUint64(c.nonce[nonceSize-8:], h.Index)
	return c.nonce[:]
}
