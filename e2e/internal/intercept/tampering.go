package intercept

import (
	"bytes"
	"math/rand/v2"
	"regexp"
	"slices"

	"github.com/hyroute/hyroute/runtime/frame"
)

// The layout of an encrypted frame.
const (
	encryptedFlag    = 0x80
	trailerSize      = 28
	introductionSize = 164
)

// Alter delivers damaged copies of a frame: with one bit changed in the header, the middle, the trailer or anywhere,
// and cut short.
func Alter(n *Node, f Frame) {
	size := len(f.Data)
	for _, at := range []int{rand.N(headSize(f.Data)), size / 2, max(size-1-rand.N(trailerSize), 0), rand.N(size)} {
		altered := slices.Clone(f.Data)
		altered[at] ^= 1 << rand.N(8)
		n.Deliver(Frame{f.From, f.To, altered})
	}
	n.Deliver(Frame{f.From, f.To, f.Data[:size-1]})
}

// Forge delivers a plaintext frame with the same header, and a text message of its own as the payload.
func Forge(n *Node, f Frame) {
	forged, head, end := slices.Clone(f.Data), headSize(f.Data), len(f.Data)
	_, flags := frame.Varint(forged)
	if forged[flags]&encryptedFlag != 0 {
		forged[flags] &^= encryptedFlag
		if end -= trailerSize; f.Data[len(f.Data)-4] == 1 {
			end -= introductionSize
		}
	}
	if end > head {
		copy(forged[head:], append([]byte{1, 0}, bytes.Repeat([]byte("F"), end)...))
		n.Deliver(Frame{f.From, f.To, forged[:end]})
	}
}

// Replay delivers a frame an extra time, and an earlier one again.
func Replay(n *Node, f Frame) {
	earlier := n.Frames()
	n.Deliver(f)
	n.Deliver(earlier[rand.N(len(earlier))])
}

// Reflect returns a frame to its sender in the name of its recipient, and passes it to a third runtime.
func Reflect(n *Node, f Frame) {
	n.Deliver(Frame{f.To, f.From, f.Data})
	runtimes := n.Runtimes()
	n.Deliver(Frame{f.From, runtimes[rand.N(len(runtimes))], f.Data})
}

var prekey = regexp.MustCompile(`"prekey":"[^"]*"`)

// WithholdPrekeys says that no runtime has a prekey.
func WithholdPrekeys(message, _ []byte) []byte {
	return prekey.ReplaceAll(message, []byte(`"prekey":""`))
}

// SubstitutePrekeys gives a client a well-signed prekey of another runtime than it asked for: its own. It leaves
// the handshake alone, which comes before the client has shown that prekey.
func SubstitutePrekeys(message, opened []byte) []byte {
	if opened == nil {
		return message
	}
	return prekey.ReplaceAllLiteral(message, prekey.Find(opened))
}

// DenyPrekeys poses as a node from before encryption.
func DenyPrekeys(message, _ []byte) []byte {
	return bytes.Replace(message, []byte(`"prekeys":true`), []byte(`"prekeys":false`), 1)
}

func headSize(data []byte) int {
	length, size := frame.Varint(data)
	return size + int(length)
}
