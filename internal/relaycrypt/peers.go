package relaycrypt

import (
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

const (
	maxPeers     = 1 << 14
	maxHeldBytes = 4 << 20
	heldOverhead = 512 // charged per held frame, so that fewer than maxPeers peers can have held frames
)

// status is what is known about a peer's prekey.
type status uint8

const (
	unknown status = iota
	plain          // the peer has no prekey
	keyed
)

type peer struct {
	url       address.Address
	status    status
	prekey    prekey
	key       *sendKey // nil until the next frame
	peerKeyID uint32   // the ID of the key that decrypted the peer's latest frame

	unverified signedPrekey // reported by the node while the status was unknown; verified on first use

	held    [][]byte // frames that wait for a lookup
	dropped bool     // there was no room to hold a frame

	askedAt, offeredAt time.Time
	used               bool // since the last rotation
}

// A peerTable caches the peers' prekeys and send keys. Any entry can be recreated by a lookup.
type peerTable struct {
	byURL     map[address.Address]*peer
	heldBytes int
	limit     int // replaces maxPeers if it is higher
}

// get finds or adds a peer. If the table is full, it evicts an arbitrary peer that has no held frames.
func (t *peerTable) get(url address.Address) *peer {
	p := t.byURL[url]
	if p == nil {
		for other, victim := range t.byURL {
			if len(t.byURL) < max(t.limit, maxPeers) {
				break
			}
			if len(victim.held) == 0 {
				delete(t.byURL, other)
			}
		}
		p = &peer{url: url}
		t.byURL[url] = p
	}
	p.used = true
	return p
}

func (t *peerTable) remove(url address.Address) {
	if p := t.byURL[url]; p != nil {
		t.takeHeld(p)
		delete(t.byURL, url)
	}
}

func (t *peerTable) hold(p *peer, f []byte) {
	if t.heldBytes+len(f)+heldOverhead > maxHeldBytes {
		p.dropped = true
		return
	}
	t.heldBytes += len(f) + heldOverhead
	p.held = append(p.held, f)
}

func (t *peerTable) takeHeld(p *peer) [][]byte {
	held := p.held
	for _, f := range held {
		t.heldBytes -= len(f) + heldOverhead
	}
	p.held = nil
	p.dropped = false
	return held
}

// rotated drops the send keys, so that new introductions spread the new prekey. It also forgets idle peers, whose
// prekeys have been replaced meanwhile.
func (t *peerTable) rotated() {
	for url, p := range t.byURL {
		if !p.used && len(p.held) == 0 {
			delete(t.byURL, url)
		}
		p.key = nil
		p.used = false
	}
}

// reconnected resets the table for a new socket. If keep is true, the known prekeys are retained.
func (t *peerTable) reconnected(keep bool) {
	t.heldBytes = 0
	for url, p := range t.byURL {
		*p = (peer{url: url, status: p.status, prekey: p.prekey, peerKeyID: p.peerKeyID, unverified: p.unverified})
		if !keep || p.status != keyed && p.unverified == nil {
			delete(t.byURL, url)
		}
	}
}

// handles maps the handles that this side defined with NAME on one socket to addresses, and back.
type handles struct {
	targets []target // by handle
	byURL   map[address.Address]uint64
}

type target struct {
	url      address.Address
	reported bool // the core has been told that its frames are encrypted
}

func (h *handles) define(handle uint64, url address.Address) {
	for uint64(len(h.targets)) <= handle {
		h.targets = append(h.targets, target{})
	}
	if old := h.targets[handle].url; h.byURL[old] == handle {
		delete(h.byURL, old)
	}
	h.targets[handle] = target{url: url}
	if !url.IsZero() {
		h.byURL[url] = handle
	}
}

// url returns the address of a handle, or the zero address if the handle is undefined.
func (h *handles) url(handle uint64) address.Address {
	if handle >= uint64(len(h.targets)) {
		return address.Address{}
	}
	return h.targets[handle].url
}
