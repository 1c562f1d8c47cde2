package relaycrypt

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hpke"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

const (
	keySize    = 32 // of an X25519 or Ed25519 public key, and of an encapsulation
	prefixSize = 4  // of the recipient's prekey in an introduction
	maxCounter = 1<<24 - 1
)

var (
	encoding = base64.RawURLEncoding.Strict()

	errOtherKey  = errors.New("relaycrypt: the key is not that of the runtime")
	errSignature = errors.New("relaycrypt: the signature does not verify")
)

// A prekey is an X25519 public key.
type prekey [keySize]byte

// A signer is a runtime with its Ed25519 key.
type signer struct {
	url address.Address
	key ed25519.PrivateKey
}

func (s signer) public() []byte { return s.key.Public().(ed25519.PublicKey) }

// verify checks that a message was signed with the key that a runtime URL names.
func verify(runtime address.Address, public, message, signature []byte) error {
	if id, err := identity.Fingerprint(encoding.EncodeToString(public)); err != nil || id != runtime.ID() {
		return errOtherKey
	}
	if !ed25519.Verify(public, message, signature) {
		return errSignature
	}
	return nil
}

func prekeyMessage(owner address.Address, p prekey) []byte {
	return append([]byte("hyroute prekey 1\n"+owner.String()+"\n"), p[:]...)
}

func (s signer) signPrekey(p prekey) string {
	return encoding.EncodeToString(slices.Concat(s.public(), p[:], ed25519.Sign(s.key, prekeyMessage(s.url, p))))
}

// A signedPrekey is an Ed25519 public key, a prekey and a signature. It has not been verified.
type signedPrekey []byte

func readSignedPrekey(text string) (signedPrekey, bool) {
	b, err := encoding.DecodeString(text)
	return b, err == nil && len(b) == 2*keySize+ed25519.SignatureSize
}

func (s signedPrekey) prekey() prekey { return prekey(s[keySize:]) }

func (s signedPrekey) verify(owner address.Address) error {
	return verify(owner, s[:keySize], prekeyMessage(owner, s.prekey()), s[2*keySize:])
}

func info(from, to address.Address, recipient prekey) []byte {
	return append([]byte("hyroute relay 1\n"+from.String()+"\n"+to.String()+"\n"), recipient[:]...)
}

type exporter interface {
	Export(context string, length int) ([]byte, error)
}

func exportCipher(context exporter) (cipher.AEAD, error) {
	key, err := context.Export("frame key", 16)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// An introduction is the key exchange data that is attached to frames until the recipient confirms the key. It lets the
// recipient derive the key and authenticate the sender. It has frame.IntroductionSize bytes.
type introduction []byte

func (i introduction) recipient() []byte     { return i[:prefixSize] }
func (i introduction) encapsulation() []byte { return i[prefixSize:][:keySize] }
func (i introduction) keyID() uint32         { return binary.BigEndian.Uint32(i.encapsulation()) }
func (i introduction) public() []byte        { return i[prefixSize+keySize:][:keySize] }
func (i introduction) prekey() prekey        { return prekey(i[prefixSize+2*keySize:]) }
func (i introduction) signature() []byte     { return i[prefixSize+3*keySize:] }

// A sendKey encrypts for one peer on one socket. It is random and never stored, so no nonce can repeat.
type sendKey struct {
	aead         cipher.AEAD
	id           uint32
	counter      uint32
	introduction introduction // nil once the peer has confirmed the key
}

func newSendKey(from signer, own prekey, to address.Address, theirs prekey) (*sendKey, error) {
	public, err := hpke.DHKEM(ecdh.X25519()).NewPublicKey(theirs[:])
	if err != nil {
		return nil, err
	}
	info := info(from.url, to, theirs)
	enc, context, err := hpke.NewSender(public, hpke.HKDFSHA256(), hpke.ExportOnly(), info)
	if err != nil {
		return nil, err
	}
	aead, err := exportCipher(context)
	if err != nil {
		return nil, err
	}
	signature := ed25519.Sign(from.key, slices.Concat(info, enc, own[:]))
	i := introduction(slices.Concat(theirs[:prefixSize], enc, from.public(), own[:], signature))
	return &sendKey{aead: aead, id: i.keyID(), introduction: i}, nil
}

func (k *sendKey) exhausted() bool { return k.counter == maxCounter }

// seal encrypts a frame in place and appends its trailer. confirmed is the ID of the peer's send key that this side has
// derived, which tells the peer to stop attaching its introduction.
func (k *sendKey) seal(f []byte, confirmed uint32) []byte {
	k.counter++
	head := frame.HeadSize(f)
	end := len(f)
	frame.MarkEncrypted(f, true)
	f = append(append(f, make([]byte, frame.TagSize)...), k.introduction...)
	f = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(f, k.id), confirmed)
	f = binary.BigEndian.AppendUint32(f, uint32(min(len(k.introduction), 1))<<24|k.counter)
	k.aead.Seal(f[head:head], f[len(f)-frame.NonceSize:], f[head:end], f[:head])
	return f
}

// A receiveKey decrypts what one sendKey encrypted.
type receiveKey struct {
	aead    cipher.AEAD
	highest uint32 // the highest counter accepted so far
}

// newReceiveKey verifies an introduction and derives its key.
func newReceiveKey(i introduction, from, to address.Address, private hpke.PrivateKey, own prekey) (*receiveKey, error) {
	if !bytes.HasPrefix(own[:], i.recipient()) {
		return nil, errOtherKey
	}
	info := info(from, to, own)
	theirs := i.prekey()
	if err := verify(from, i.public(), slices.Concat(info, i.encapsulation(), theirs[:]), i.signature()); err != nil {
		return nil, err
	}
	context, err := hpke.NewRecipient(i.encapsulation(), private, hpke.HKDFSHA256(), hpke.ExportOnly(), info)
	if err != nil {
		return nil, err
	}
	aead, err := exportCipher(context)
	return &receiveKey{aead: aead}, err
}

// open decrypts a frame into new memory. It reports false if authentication fails.
func (k *receiveKey) open(s *sealedFrame) ([]byte, bool) {
	f := append(make([]byte, 0, len(s.head)+len(s.ciphertext)-frame.TagSize), s.head...)
	f, err := k.aead.Open(f, s.nonce, s.ciphertext, s.head)
	if err != nil {
		return nil, false
	}
	frame.MarkEncrypted(f, false)
	k.highest = s.counter()
	return f, true
}

// A sealedFrame is the parts of an encrypted frame.
type sealedFrame struct {
	head         []byte
	ciphertext   []byte       // with the tag
	introduction introduction // may be empty
	nonce        []byte
}

func readSealedFrame(f []byte) (s sealedFrame, ok bool) {
	head := frame.HeadSize(f)
	trailer := frame.TrailerSize(f[head:])
	if head == 0 || trailer == 0 {
		return s, false
	}
	tagEnd := len(f) - trailer + frame.TagSize
	nonce := len(f) - frame.NonceSize
	return sealedFrame{f[:head], f[head:tagEnd], f[tagEnd:nonce], f[nonce:]}, true
}

func (s *sealedFrame) keyID() uint32     { return binary.BigEndian.Uint32(s.nonce) }
func (s *sealedFrame) confirmed() uint32 { return binary.BigEndian.Uint32(s.nonce[4:]) }
func (s *sealedFrame) counter() uint32   { return binary.BigEndian.Uint32(s.nonce[8:]) & maxCounter }
