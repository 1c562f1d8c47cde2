package session

import "github.com/hyroute/hyroute/runtime/address"

// If one end has no data channels, a lane's session for the relay and the one for all paths are alike. Each end then
// sends in the one that the other has begun, so that its answers carry the acknowledgements (session.md 4.8).

// SetRelayOnly says whether this run has no data channels. Snapshots omit that, because it belongs to the host.
func (t *Table) SetRelayOnly(relayOnly bool) { t.relayOnly = relayOnly }

// RelayOnly reports whether the peer's last hello said that its run has no data channels.
func (t *Table) RelayOnly(url address.Address) bool {
	p := t.find(url)
	return p != nil && p.relayOnly
}

func (p *peer) noteRelayOnly(t *Table, relayOnly bool) {
	if p.relayOnly != relayOnly {
		p.relayOnly = relayOnly
		t.touch(p)
	}
}

func (p *peer) lacksChannels(t *Table) bool { return t.relayOnly || p.relayOnly }

// keyFor returns the key of the session that takes a message posted with key. The choice is made with the lane's first
// message and then kept, because order holds only within one session.
func (p *peer) keyFor(t *Table, key Key) Key {
	if key.Set&Relay == 0 {
		return key
	}
	other := p.withKey(Key{key.Set ^ Direct, key.Lane})
	if other == nil {
		return key
	}
	if p.lacksChannels(t) && p.withKey(key) == nil {
		other.servesBoth = true
	}
	if other.servesBoth {
		return other.key
	}
	return key
}

// stopServingBoth makes a session take only its own messages again after a restart with data channels, once none can
// be overtaken.
func (p *peer) stopServingBoth(t *Table, s *Session) {
	if s.servesBoth && !p.lacksChannels(t) && s.out.idle() {
		s.servesBoth = false
	}
}

// allowedPaths returns the kinds of path that all of the session's messages may take.
func (tx *transmitter) allowedPaths() CarrierSet {
	if tx.session.servesBoth {
		return Relay
	}
	return tx.session.key.Set
}
