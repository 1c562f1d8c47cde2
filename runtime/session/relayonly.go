package session

import "github.com/hyroute/hyroute/runtime/address"

// SetRelayOnly says whether this run has no data channels, which its hellos tell the peers. Snapshots omit that,
// because it belongs to the host.
func (t *Table) SetRelayOnly(relayOnly bool) { t.relayOnly = relayOnly }

// RelayOnly reports whether the peer's last hello said that its run has no data channels.
func (t *Table) RelayOnly(url address.Address) bool {
	p := t.peers.find(url)
	return p != nil && p.relayOnly
}
