package fanout

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
)

const (
	keyRow    = "key"
	nonceSize = 12
)

// A keyring holds the keys that hide bundles from NATS, as sessions hide their frames. Each node publishes an X25519
// key that is new at each start.
type keyring struct {
	own     *ecdh.PrivateKey
	table   *mesh.Table
	counter atomic.Uint64 // the last nonce
	pairs   sync.Map      // *pairKeys by *mesh.Peer
}

// pairKeys are the keys between this node and one other, for each direction.
type pairKeys struct{ out, in cipher.AEAD }

func newKeyring(m *mesh.Mesh) (*keyring, error) {
	own, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	k := &keyring{own: own}
	k.table = m.Table(mesh.FeedKeys, k.changed)
	k.table.Set(keyRow, string(own.PublicKey().Bytes()))
	return k, nil
}

func (k *keyring) changed(peer *mesh.Peer, _ string) {
	rows := k.table.Rows(keyRow)
	i := slices.IndexFunc(rows, func(r mesh.Row) bool { return r.Peer == peer })
	if i < 0 {
		k.pairs.Delete(peer)
		return
	}
	keys, err := k.agree([]byte(rows[i].Value))
	if err == nil {
		k.pairs.Store(peer, keys)
	}
}

func (k *keyring) agree(other []byte) (*pairKeys, error) {
	public, err := ecdh.X25519().NewPublicKey(other)
	if err != nil {
		return nil, err
	}
	shared, err := k.own.ECDH(public)
	if err != nil {
		return nil, err
	}
	out, outErr := deriveKey(shared, k.own.PublicKey().Bytes())
	in, inErr := deriveKey(shared, other)
	return &pairKeys{out, in}, errors.Join(outErr, inErr)
}

func deriveKey(shared, sender []byte) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, shared, sender, "hyroute feed bundle 1", aes.BlockSize)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// of returns the keys that are shared with a node, or nil.
func (k *keyring) of(peer *mesh.Peer) *pairKeys {
	value, _ := k.pairs.Load(peer)
	keys, _ := value.(*pairKeys)
	return keys
}

// seal encrypts data for a node. It returns nil if that node has no key.
func (k *keyring) seal(to *mesh.Peer, data []byte) []byte {
	keys := k.of(to)
	if keys == nil {
		return nil
	}
	nonce := make([]byte, nonceSize, nonceSize+len(data)+keys.out.Overhead())
	binary.BigEndian.PutUint64(nonce, k.counter.Add(1))
	return keys.out.Seal(nonce, nonce, data, nil)
}

// open decrypts data from a node. It returns nil on a failure.
func (k *keyring) open(from *mesh.Peer, sealed []byte) []byte {
	keys := k.of(from)
	if keys == nil || len(sealed) < nonceSize {
		return nil
	}
	data, _ := keys.in.Open(nil, sealed[:nonceSize], sealed[nonceSize:], nil)
	return data
}

// Seal encrypts other data for a node as it does a bundle. It returns nil if that node has no key.
func (h *Hub) Seal(to *mesh.Peer, data []byte) []byte { return h.forwarder.keys.seal(to, data) }

// Unseal undoes another node's Seal. It returns nil on a failure.
func (h *Hub) Unseal(from *mesh.Peer, sealed []byte) []byte {
	return h.forwarder.keys.open(from, sealed)
}
