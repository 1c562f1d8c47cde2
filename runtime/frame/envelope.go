package frame

import "errors"

// Kinds of relay envelopes.
const (
	KindName    = 0x01
	KindForward = 0x02
	KindNotice  = 0x03
)

// Reasons of a NOTICE.
const (
	NoticeNoRuntime  = 1 // the runtime is not connected
	NoticeNoSessions = 2 // the peer does not support sessions
	NoticeTooBig     = 3
	NoticeFull       = 4 // the node's queue to the peer is full
	NoticeForbidden  = 5 // the node does not let these two runtimes exchange messages

	// A host also generates the following notices for its own core.
	NoticeNotEncrypted = 6 // encryption is required, but is not possible for this peer
	NoticeResend       = 7 // frames were lost because a key was missing; later ones will pass
	NoticeEncrypted    = 8 // frames to the peer are encrypted from now on; never from a node

	NoticeQueued = 9 // the frame will be forwarded, but waits behind earlier ones for the peer's link

	// NoticeHandles is about no peer. In place of a handle, it has the highest one that the client may now define.
	NoticeHandles = 10
)

// MaxHandle is the highest handle that a NAME envelope may define, until the node allows more with NoticeHandles.
const MaxHandle = 4095

// MaxGrantedHandle is the highest handle that NoticeHandles may allow.
const MaxGrantedHandle = 1<<19 - 1

// MaxServerHandle replaces MaxHandle between a node and a runtime in its own process.
const MaxServerHandle = 1<<24 - 1

// NoticeHead is the maximum number of bytes of a frame that a NOTICE quotes.
const NoticeHead = 24

// Envelope is one binary message between a runtime and its node.
type Envelope struct {
	Kind    byte
	Handle  uint64
	Runtime string // NAME: the runtime URL, not parsed
	Reason  byte   // NOTICE
	Frame   []byte // FORWARD: the session frame. NOTICE: its first bytes. Aliases the input
}

// ReadEnvelopeUpTo parses one binary message from a socket on which a NAME may define handles up to maxHandle. It does
// not validate the session frame inside.
func ReadEnvelopeUpTo(maxHandle uint64, b []byte) (Envelope, error) {
	if len(b) == 0 {
		return Envelope{}, errors.New("frame: empty envelope")
	}
	e := Envelope{Kind: b[0]}
	handle, n := Varint(b[1:])
	if n == 0 {
		return Envelope{}, errors.New("frame: envelope ends in its handle")
	}
	e.Handle = handle
	rest := b[1+n:]
	switch e.Kind {
	case KindName:
		size, n := Varint(rest)
		if n == 0 || size != uint64(len(rest)-n) {
			return Envelope{}, errors.New("frame: NAME: length and content differ")
		}
		if handle == 0 || handle > maxHandle {
			return Envelope{}, errors.New("frame: NAME: handle is out of range")
		}
		e.Runtime = string(rest[n:])
	case KindForward:
		e.Frame = rest
	case KindNotice:
		if len(rest) == 0 || len(rest) > 1+NoticeHead {
			return Envelope{}, errors.New("frame: NOTICE: wrong length")
		}
		e.Reason = rest[0]
		e.Frame = rest[1:]
	default:
		return Envelope{}, errors.New("frame: unknown kind of envelope")
	}
	return e, nil
}

// AppendName appends a NAME envelope.
func AppendName(b []byte, handle uint64, runtime string) []byte {
	b = AppendVarint(append(b, KindName), handle)
	b = AppendVarint(b, uint64(len(runtime)))
	return append(b, runtime...)
}

// AppendForward appends the start of a FORWARD envelope; the session frame follows.
func AppendForward(b []byte, handle uint64) []byte {
	return AppendVarint(append(b, KindForward), handle)
}

// AppendNotice appends a NOTICE about session frame f.
func AppendNotice(b []byte, handle uint64, reason byte, f []byte) []byte {
	b = append(AppendVarint(append(b, KindNotice), handle), reason)
	return append(b, f[:min(len(f), NoticeHead)]...)
}
