package frame

// An encrypted frame keeps its header readable, with flagEncrypted set. It ends with a trailer: the authentication tag,
// an optional introduction, and the nonce (docs/internals/relay-encryption.md). Only the hosts have keys; the core and
// the node need to know only this layout.
const (
	TagSize          = 16
	IntroductionSize = 164
	NonceSize        = 12
	// FormOffset is the offset of the nonce's byte that says whether an introduction precedes the nonce (1) or not (0).
	FormOffset = 8

	flagEncrypted = 1 << 7
)

// Encrypted reports whether a frame is marked as encrypted.
func Encrypted(f []byte) bool { return hasFlag(f, flagEncrypted) }

// MarkEncrypted sets or clears the encrypted flag. head must be a complete header.
func MarkEncrypted(head []byte, encrypted bool) {
	_, n := Varint(head)
	head[n] &^= flagEncrypted
	if encrypted {
		head[n] |= flagEncrypted
	}
}

// TrailerSize returns the length of the trailer, or 0 if the frame has no valid one. rest is everything after the
// header.
func TrailerSize(rest []byte) int {
	if len(rest) < TagSize+NonceSize {
		return 0
	}
	form := int(rest[len(rest)-NonceSize+FormOffset])
	if size := TagSize + form*IntroductionSize + NonceSize; form <= 1 && size <= len(rest) {
		return size
	}
	return 0
}

// ReadRelayed reads the header of a whole frame, encrypted or not. payload excludes the trailer.
func ReadRelayed(f []byte) (h Header, payload int, err error) {
	size := HeadSize(f)
	payload = len(f) - size
	var ignored uint8
	if Encrypted(f) {
		trailer := TrailerSize(f[size:])
		if trailer == 0 {
			return h, 0, errPayload
		}
		payload -= trailer
		ignored = flagEncrypted
	}
	err = h.read(f[:size], payload, ignored)
	return h, payload, err
}
