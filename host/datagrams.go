package host

import (
	"github.com/hyroute/hyroute/p2p"
	"github.com/hyroute/hyroute/stubs"
)

// SendDatagrams implements layer.Port. Datagrams bypass the core, which applies the policy, so a runtime that has a
// policy neither sends nor takes them.
func (p *port) SendDatagrams(peer string, datagrams [][]byte) bool {
	stub, live := p.livePeers.Load(peer)
	if !live || p.feeds.hasPolicy.Load() {
		return false
	}
	return stub.(*p2p.Stub).SendDatagrams(datagrams)
}

func (ls *layers) receiveDatagram(d stubs.Datagram) {
	if !ls.port.feeds.hasPolicy.Load() {
		ls.rooms.ReceiveDatagram(d.Peer.String(), d.Data)
	}
}
