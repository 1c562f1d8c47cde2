package fanout

import (
	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
)

// maxBundle is the size from which further packets go into another bundle. It bounds the time for which one bundle
// occupies the receiving node's mesh.
const maxBundle = 1 << 20

// A forwarder carries packets to members at other nodes, and carries their reports and refusals back.
type forwarder struct {
	hub  *Hub
	mesh *mesh.Mesh
	keys *keyring

	ciphers cipherCache
}

func newForwarder(h *Hub, m *mesh.Mesh) (*forwarder, error) {
	keys, err := newKeyring(m)
	if err != nil {
		return nil, err
	}
	f := &forwarder{hub: h, mesh: m, keys: keys}
	m.Handle(mesh.FeedBundle, f.receiveBundle)
	m.Handle(mesh.FeedReport, f.receiveReport)
	m.Handle(mesh.FeedRefusal, f.receiveRefusal)
	return f, nil
}

// originOf shortens a node's ID to the origin in a packet's header, which must not be 0.
func originOf(node uint64) uint64 { return node%feedwire.MaxNumber + 1 }

// send forwards those packets whose members are at other nodes.
func (f *forwarder) send(packets []Packet) {
	bundles := map[*mesh.Peer]*bundle{}
	for _, p := range packets {
		peer := p.To.Peer
		if peer == nil {
			continue
		}
		if bundles[peer] == nil {
			bundles[peer] = newBundle()
		}
		bundles[peer].add(p, originOf(f.mesh.ID()))
		if len(bundles[peer].data) >= maxBundle {
			f.sendBundle(peer, bundles[peer])
			delete(bundles, peer)
		}
	}
	for peer, b := range bundles {
		f.sendBundle(peer, b)
	}
}

func (f *forwarder) sendBundle(to *mesh.Peer, b *bundle) {
	sealed := f.keys.seal(to, b.data)
	sent := sealed != nil && to.Send(mesh.FeedBundle, sealed)
	if sent {
		return
	}
	for _, feed := range b.feeds {
		feed.listener.Refused()
	}
}

// receiveBundle writes the packets of a bundle. If it is unreadable, the missing reports make its sender repeat them.
func (f *forwarder) receiveBundle(from *mesh.Peer, sealed []byte) {
	_ = readBundle(f.keys.open(from, sealed), func(p *bundledPacket) {
		written := f.write(p)
		if !written {
			from.Send(mesh.FeedRefusal, p.header.Append(nil))
		}
	})
}

func (f *forwarder) write(p *bundledPacket) bool {
	socket := f.hub.directory.Stamped(p.stamp)
	if socket == nil {
		return false
	}
	f.ciphers.Lock()
	defer f.ciphers.Unlock()
	cipher, err := f.ciphers.get(p.key)
	if err != nil {
		return false
	}
	return f.hub.write(socket, cipher, p.header, p.records)
}

func (f *forwarder) receiveRefusal(_ *mesh.Peer, record []byte) {
	header, _, err := feedwire.ReadHeader(record)
	if feed := f.hub.find(header.Feed); err == nil && feed != nil {
		feed.listener.Refused()
	}
}

func (f *forwarder) sendReport(runtime string, header feedwire.Header) {
	for _, peer := range f.mesh.Peers() {
		if originOf(peer.ID()) == header.Origin {
			peer.Send(mesh.FeedReport, mesh.Field(runtime), header.Append(nil))
		}
	}
}

func (f *forwarder) receiveReport(_ *mesh.Peer, record []byte) {
	runtime, envelope := mesh.CutField(record)
	header, _, err := feedwire.ReadHeader(envelope)
	if err == nil {
		f.hub.reported(runtime, header)
	}
}
