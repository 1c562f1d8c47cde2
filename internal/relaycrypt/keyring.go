package relaycrypt

import (
	"crypto/ecdh"
	"crypto/hpke"
	"errors"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

const (
	prekeyLifetime = time.Hour
	keyLifetime    = 2*prekeyLifetime - 2*time.Minute // so that a check each minute deletes a key within two hours
	maxReceiveKeys = 1 << 14                          // per prekey
)

var (
	errNoKey    = errors.New("relaycrypt: no key opens the frame")
	errReplayed = errors.New("relaycrypt: the counter does not exceed that of an earlier frame")
)

// A keyring holds a runtime's current and previous prekey.
type keyring struct {
	owner             signer
	current, previous *generation // previous may be nil
	limit             int         // replaces maxReceiveKeys if it is higher
}

// A generation is a prekey together with the receive keys derived from it. They are deleted together. Otherwise a
// replayed introduction would derive a deleted key again with a reset counter, and old frames would be accepted.
type generation struct {
	private hpke.PrivateKey
	public  prekey
	signed  string
	created time.Time
	keys    map[keyName]*receiveKey
	idsOf   map[address.Address][]uint32 // the IDs in keys, by peer
	// retired has the IDs of keys that were deleted early, and must not be derived again. A new key that happens to
	// have such an ID is refused too, and its sender makes another.
	retired map[uint32]struct{}
}

// derived returns how many keys have been derived from the prekey.
func (g *generation) derived() int { return len(g.keys) + len(g.retired) }

// retire deletes the keys of a peer. g may be nil.
func (g *generation) retire(peer address.Address) {
	if g == nil {
		return
	}
	for _, id := range g.idsOf[peer] {
		delete(g.keys, keyName{peer, id})
		g.retired[id] = struct{}{}
	}
	delete(g.idsOf, peer)
}

type keyName struct {
	peer address.Address
	id   uint32
}

func newGeneration(owner signer, private hpke.PrivateKey, now time.Time) *generation {
	public := prekey(private.PublicKey().Bytes())
	return &generation{
		private: private, public: public, signed: owner.signPrekey(public), created: now,
		keys: map[keyName]*receiveKey{}, idsOf: map[address.Address][]uint32{}, retired: map[uint32]struct{}{},
	}
}

// due reports whether the current prekey is to be replaced.
func (k *keyring) due(now time.Time) bool {
	limit := max(k.limit, maxReceiveKeys)
	return k.current == nil || !within(now, k.current.created, prekeyLifetime) ||
		k.current.derived() >= limit || k.previous != nil && k.previous.derived() > limit
}

func (k *keyring) rotate(now time.Time) {
	private, err := hpke.DHKEM(ecdh.X25519()).GenerateKey()
	if err != nil {
		panic("relaycrypt: " + err.Error()) // only where X25519 is disabled
	}
	k.previous = k.current
	k.current = newGeneration(k.owner, private, now)
}

// deleteOld deletes the previous prekey once it is older than keyLifetime. After system sleep, waiting for the next
// rotation would keep the key too long.
func (k *keyring) deleteOld(now time.Time) {
	if k.previous != nil && !within(now, k.previous.created, keyLifetime) {
		k.previous = nil
	}
}

// open decrypts a frame from a peer. introduced is true for the first frame of a key.
func (k *keyring) open(peer address.Address, s *sealedFrame) (f []byte, introduced bool, err error) {
	name := keyName{peer, s.keyID()}
	generations := []*generation{k.current, k.previous}
	if k.previous == nil {
		generations = generations[:1]
	}
	for _, g := range generations {
		if key := g.keys[name]; key != nil {
			if s.counter() <= key.highest {
				return nil, false, errReplayed
			}
			if f, ok := key.open(s); ok {
				return f, false, nil
			}
			return nil, false, errNoKey
		}
	}
	if len(s.introduction) == 0 || s.introduction.keyID() != name.id {
		return nil, false, errNoKey
	}
	for _, g := range generations {
		if _, retired := g.retired[name.id]; retired {
			continue
		}
		if key, err := newReceiveKey(s.introduction, peer, k.owner.url, g.private, g.public); err == nil {
			if f, ok := key.open(s); ok {
				g.keys[name] = key
				g.idsOf[peer] = append(g.idsOf[peer], name.id)
				return f, true, nil
			}
		}
	}
	return nil, false, errNoKey
}

// within reports whether two times are less than d apart on the wall clock, which keeps running while the computer
// sleeps.
func within(a, b time.Time, d time.Duration) bool {
	apart := a.UnixMilli() - b.UnixMilli()
	return max(apart, -apart) < d.Milliseconds()
}
