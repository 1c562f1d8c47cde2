package relaycrypt

import (
	"crypto/ed25519"
	"errors"
	"slices"
	"time"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

const (
	lookupPause = time.Second
	offerPause  = 500 * time.Millisecond
)

// Config describes the runtime of an Endpoint.
type Config struct {
	Runtime address.Address
	Key     *identity.Key // nil disables encryption
	// Strict reports whether plaintext is forbidden with a peer. It may be nil.
	Strict func(peer address.Address) bool
	Now    func() time.Time
}

// Output receives everything that an Endpoint sends. Its methods must not call the Endpoint or retain the slices.
type Output interface {
	// Forward sends one frame, which is the concatenation of pieces.
	Forward(handle uint64, pieces [][]byte) error
	// Notify gives the core a notice about one of its handles.
	Notify(handle uint64, reason byte, quote []byte)
	// Lookup asks the node for a peer's prekey. The owner passes the answer to Endpoint.Answered.
	Lookup(peer address.Address)
	// Offer tells a peer that one of its frames was dropped, and which prekey to encrypt to. The peer passes the offer
	// to its Endpoint.Offered.
	Offer(peer address.Address, signedPrekey string, required bool)
	// Publish gives the node a new prekey.
	Publish(signedPrekey string)
}

// An Endpoint encrypts and decrypts the frames between the core and one node, across reconnections. It is not safe for
// concurrent use.
type Endpoint struct {
	config   Config
	keys     keyring
	peers    peerTable
	handles  handles
	out      Output
	encrypts bool      // both this runtime and the node support encryption
	buffer   [1][]byte // for the frame being encrypted
}

// New returns an Endpoint that waits for Connect.
func New(c Config) *Endpoint {
	e := &Endpoint{config: c, peers: peerTable{byURL: map[address.Address]*peer{}}}
	if c.Key != nil {
		e.keys.owner = signer{c.Runtime, ed25519.NewKeyFromSeed(c.Key.Seed())}
	}
	return e
}

// Connect resets the per-socket state for a new socket. It returns the signed prekey to send in the open request, or
// "" if encryption is off.
func (e *Endpoint) Connect(out Output) string {
	e.out = out
	e.encrypts = e.config.Key != nil
	e.handles = handles{byURL: map[address.Address]uint64{}}
	e.peers.reconnected(e.encrypts)
	if !e.encrypts {
		return ""
	}
	if now := e.config.Now(); e.keys.due(now) {
		e.keys.rotate(now)
	}
	return e.keys.current.signed
}

// Rotate replaces the prekey if it is due, and deletes expired keys. Send and Receive call it too; the owner must call
// it periodically so that idle runtimes also rotate.
func (e *Endpoint) Rotate() {
	if e.keys.current == nil {
		return
	}
	now := e.config.Now()
	if e.keys.due(now) {
		e.keys.rotate(now)
		e.peers.rotated()
		if e.encrypts {
			e.out.Publish(e.keys.current.signed)
		}
	}
	e.keys.deleteOld(now)
}

func (e *Endpoint) strict(url address.Address) bool {
	return e.config.Strict != nil && e.config.Strict(url)
}

// IsPlain reports whether a peer is known not to encrypt.
func (e *Endpoint) IsPlain(url address.Address) bool {
	p := e.peers.byURL[url]
	return p != nil && p.status == plain
}

// Name records the address that the core has assigned to a handle. The zero address means that the core has forgotten
// the handle's peer, whose keys are then deleted. If that peer returns, both sides make new ones.
func (e *Endpoint) Name(handle uint64, url address.Address) {
	if url.IsZero() {
		forgotten := e.handles.url(handle)
		e.peers.remove(forgotten)
		e.keys.current.retire(forgotten)
		e.keys.previous.retire(forgotten)
	}
	e.handles.define(handle, url)
	// A backend has a handle for each client, and each reconnect of a client adds a key. The limit outlasts the socket,
	// as the keys do.
	limit := max(e.keys.limit, 4*len(e.handles.targets))
	e.peers.limit = limit
	e.keys.limit = limit
}

// Send encrypts and forwards a frame from the core. If the peer's prekey is unknown, it holds the frame during a
// lookup. If the peer is known not to encrypt, the frame is forwarded as plaintext, or rejected with a notice if the
// peer is strict. The first piece must contain the whole header.
func (e *Endpoint) Send(handle uint64, pieces [][]byte) error {
	url := e.handles.url(handle)
	switch {
	case url.IsZero() && e.config.Key != nil:
		return nil // the handle is from an earlier socket, and may refer to a strict peer
	case !e.encrypts && !e.strict(url):
		return e.out.Forward(handle, pieces)
	case !e.encrypts:
		e.notify(url, frame.NoticeNotEncrypted, pieces[0])
		return nil
	}
	e.Rotate()
	return e.send(e.use(url), handle, pieces)
}

// use returns the peer for a frame that is sent or received. It verifies a prekey that Learn has put aside.
func (e *Endpoint) use(url address.Address) *peer {
	p := e.peers.get(url)
	signed := p.unverified
	p.unverified = nil
	if signed != nil && signed.verify(url) == nil {
		e.change(p, keyed, signed.prekey())
	}
	return p
}

func (e *Endpoint) send(p *peer, handle uint64, pieces [][]byte) error {
	switch p.status {
	case plain:
		return e.out.Forward(handle, pieces)
	case unknown:
		e.peers.hold(p, slices.Concat(pieces...))
		e.lookUp(p)
		return nil
	}
	if p.key == nil || p.key.exhausted() {
		var err error
		if p.key, err = newSendKey(e.keys.owner, e.keys.current.public, p.url, p.prekey); err != nil {
			p.status = unknown // the peer's prekey is a low-order point
			e.notify(p.url, frame.NoticeNotEncrypted, pieces[0])
			return nil
		}
	}
	f := e.buffer[0][:0]
	for _, piece := range pieces {
		f = append(f, piece...)
	}
	e.buffer[0] = p.key.seal(f, p.peerKeyID)
	if t := &e.handles.targets[handle]; !t.reported {
		t.reported = true
		e.out.Notify(handle, frame.NoticeEncrypted, nil)
	}
	return e.out.Forward(handle, e.buffer[:])
}

// notify sends the core a notice about a peer, if the core has a handle for that peer. f is an affected frame, or nil.
func (e *Endpoint) notify(url address.Address, reason byte, f []byte) {
	if handle, ok := e.handles.byURL[url]; ok {
		e.handles.targets[handle].reported = false
		e.out.Notify(handle, reason, f[:min(len(f), frame.NoticeHead)])
	}
}

func (e *Endpoint) lookUp(p *peer) {
	if now := e.config.Now(); !within(now, p.askedAt, lookupPause) {
		p.askedAt = now
		e.out.Lookup(p.url)
	}
}

func (e *Endpoint) offer(p *peer, required bool) {
	if now := e.config.Now(); !within(now, p.offeredAt, offerPause) {
		p.offeredAt = now
		e.out.Offer(p.url, e.keys.current.signed, required)
	}
}

// Receive returns a copy of the frame, decrypted if necessary, or nil if the frame must be dropped. from is the sender
// according to the node; only an encrypted frame proves it.
func (e *Endpoint) Receive(from address.Address, f []byte) (opened []byte, encrypted bool) {
	if !from.IsRuntime() && e.config.Key != nil {
		return nil, false // the core may still know the handle from an earlier socket
	}
	if !e.encrypts {
		if frame.Encrypted(f) || e.strict(from) {
			return nil, false
		}
		return slices.Clone(f), false
	}
	e.Rotate()
	p := e.use(from)
	switch {
	case frame.Encrypted(f):
		return e.open(p, f), true
	case e.strict(from):
		e.offer(p, true)
	case p.status == keyed:
		e.lookUp(p) // the peer may have restarted as a build that does not encrypt
	default:
		e.change(p, plain, prekey{})
		return slices.Clone(f), false
	}
	return nil, false
}

func (e *Endpoint) open(p *peer, f []byte) []byte {
	s, ok := readSealedFrame(f)
	if !ok {
		return nil
	}
	f, introduced, err := e.keys.open(p.url, &s)
	if err != nil {
		if errors.Is(err, errNoKey) {
			e.offer(p, false)
		}
		return nil
	}
	p.peerKeyID = s.keyID()
	if p.key != nil && p.key.id == s.confirmed() {
		p.key.introduction = nil
	}
	if introduced {
		e.change(p, keyed, s.introduction.prekey())
	}
	return f
}

// change records a peer's status and prekey, and sends the frames that were held for the lookup.
func (e *Endpoint) change(p *peer, to status, key prekey) {
	p.unverified = nil
	if p.status == to && p.prekey == key {
		return
	}
	// Frames were lost if there was no room to hold them, or if the node rejected them because they were encrypted for
	// a plaintext peer or the reverse.
	lost := p.dropped || p.status != unknown && p.status != to
	p.status = to
	p.prekey = key
	p.key = nil
	if to != unknown {
		handle, named := e.handles.byURL[p.url]
		for _, f := range e.peers.takeHeld(p) {
			if !named {
				continue
			}
			if err := e.send(p, handle, [][]byte{f}); err != nil {
				break // the session retransmits the remaining frames
			}
		}
	}
	if lost {
		e.notify(p.url, frame.NoticeResend, nil)
	}
}

// Learn records a peer's signed prekey as reported by the node; text is "" if the peer has none. An invalid prekey is
// ignored. A member list has prekeys that may never be needed, so the signature of a new peer is verified on first use.
func (e *Endpoint) Learn(url address.Address, text string) {
	if !e.encrypts || !url.IsRuntime() {
		return
	}
	p := e.peers.get(url)
	signed, ok := readSignedPrekey(text)
	if ok && p.status == unknown && p.unverified == nil && len(p.held) == 0 && !p.dropped {
		p.unverified = signed
		return
	}
	e.learn(p, text)
}

func (e *Endpoint) learn(p *peer, text string) (valid bool) {
	signed, ok := readSignedPrekey(text)
	switch {
	case text == "" && e.strict(p.url):
		e.change(p, unknown, prekey{})
	case text == "":
		e.change(p, plain, prekey{})
	case ok && (p.status == keyed && p.prekey == signed.prekey() || signed.verify(p.url) == nil):
		e.change(p, keyed, signed.prekey())
		return true
	}
	return false
}

// Answered handles the node's answer to Output.Lookup.
func (e *Endpoint) Answered(url address.Address, code uint64, text string) {
	p := e.peers.byURL[url]
	if p == nil {
		return
	}
	var reason byte
	switch code {
	case 200:
		e.learn(p, text)
		reason = frame.NoticeNotEncrypted
		if !hasKey(url) {
			reason = frame.NoticeNoSessions
		}
	case 403:
		reason = frame.NoticeForbidden
	case 404:
		reason = frame.NoticeNoRuntime
	default:
		return
	}
	p.askedAt = time.Time{}
	for _, f := range e.peers.takeHeld(p) {
		e.notify(url, reason, f)
	}
}

// hasKey reports whether a runtime's ID is derived from a key. Any other runtime cannot encrypt, so all that it can get
// from a strict peer is plain JSON.
func hasKey(url address.Address) bool { return address.IsRuntimeID(url.ID()) }

// Offered handles an offer that a peer sent with Output.Offer.
func (e *Endpoint) Offered(url address.Address, text string, required bool) {
	p := e.peers.byURL[url]
	switch {
	case !e.encrypts && required:
		e.notify(url, frame.NoticeNotEncrypted, nil)
	case p != nil && text != "":
		before := p.status
		p.key = nil
		learned := e.learn(p, text)
		if learned && before == keyed {
			e.notify(url, frame.NoticeResend, nil)
		}
	}
}

// Noticed handles a NOTICE from the node, and reports whether to pass it on to the core unchanged.
func (e *Endpoint) Noticed(handle uint64, reason byte, quote []byte) (pass bool) {
	url := e.handles.url(handle)
	p := e.peers.byURL[url]
	switch {
	case (reason == frame.NoticeNoSessions && hasKey(url) || reason == frame.NoticeNotEncrypted) && e.strict(url):
		if p != nil {
			p.status = unknown
			p.prekey = prekey{}
			p.key = nil
			p.unverified = nil
		}
		e.notify(url, frame.NoticeNotEncrypted, quote)
	case reason == frame.NoticeNotEncrypted:
		e.Learn(url, "")
	case reason == frame.NoticeResend:
		if p != nil && p.status == plain {
			e.change(p, unknown, prekey{})
		}
	default:
		return reason != frame.NoticeEncrypted
	}
	return false
}
