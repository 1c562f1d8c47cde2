package mesh

import (
	"context"
	"sync/atomic"
)

const (
	maxPacket = 256 << 10
	ackEvery  = 256 << 10 // bytes
)

// A Peer is another node, for the duration of one stream. A node that reconnects is a new Peer.
type Peer struct {
	mesh      *Mesh
	id, epoch uint64
	ctx       context.Context
	cancel    context.CancelFunc
	out       sendBuffer
	handled   atomic.Uint64 // bytes of its stream
	synced    atomic.Bool
	aside     atomic.Bool // it reports that it is out of service

	// Guarded by Mesh.mu.
	answered bool
	silent   int    // ticks since its last packet
	partial  []byte // the start of a record
	clock    peerClock
}

func newPeer(m *Mesh, id, epoch uint64) *Peer {
	p := &Peer{mesh: m, id: id, epoch: epoch}
	p.ctx, p.cancel = context.WithCancel(m.ctx)
	p.out.ready = make(chan struct{}, 1)
	p.out.ping()
	return p
}

// ID identifies the peer's run.
func (p *Peer) ID() uint64 { return p.id }

// Synced reports whether the tables that the peer had when it joined have arrived.
func (p *Peer) Synced() bool { return p.synced.Load() }

// Gone reports whether the stream has ended.
func (p *Peer) Gone() bool { return p.ctx.Err() != nil }

// Done is closed when the stream ends.
func (p *Peer) Done() <-chan struct{} { return p.ctx.Done() }

// SendAlways is Send however much is queued already. The caller must bound what it sends.
func (p *Peer) SendAlways(kind Kind, parts ...[]byte) { p.out.add(kind, true, parts...) }

// Send queues a copy of the parts as one record. It reports false if the peer is gone or too much is queued.
func (p *Peer) Send(kind Kind, parts ...[]byte) bool {
	return !p.Gone() && p.out.add(kind, false, parts...)
}

// write is the peer's sending goroutine. Each packet takes as much of the queued data as fits, and never waits for
// more.
func (p *Peer) write() {
	m := p.mesh
	subject := subjectOf(p.id)
	var packet []byte
	var highest uint64
	for !p.Gone() {
		h := header{from: m.id, epoch: p.epoch}
		limit := min(maxPacket, m.config.Transport.MaxPacket()) - headerSize
		var due bool
		packet, due = p.out.next(&h, h.append(packet[:0]), limit)
		if !due {
			select {
			case <-p.out.ready:
			case <-p.ctx.Done():
			}
			continue
		}
		// Read handled after next has cleared the request for an acknowledgement, so that the acknowledgement is not
		// stale.
		h.handled = p.handled.Load()
		h.append(packet[:0])
		m.publish(subject, packet)
		end := h.offset + uint64(len(packet)-headerSize)
		m.sent.Add(uint64(len(packet)))
		m.resent.Add(min(end, highest) - h.offset)
		highest = max(highest, end)
	}
}

// receive handles the part of a packet that continues the stream. It drops data after a gap, which the peer resends.
func (p *Peer) receive(h header, data []byte) {
	p.silent = 0
	p.out.acknowledge(h.handled)
	before := p.handled.Load()
	if end := h.offset + uint64(len(data)); h.offset <= before && before < end {
		p.dispatch(data[before-h.offset:])
		p.handled.Store(end)
	}
	if h.flags&flagAckNow != 0 || before/ackEvery != p.handled.Load()/ackEvery {
		p.out.ping()
	}
}

func (p *Peer) dispatch(data []byte) {
	for len(data) > 0 && !p.Gone() { // a handler may remove the peer
		if size := recordSize(data); len(p.partial) == 0 && size <= len(data) {
			p.handle(data[:size])
			data = data[size:]
			continue
		}
		n := min(len(data), recordSize(p.partial)-len(p.partial))
		p.partial = append(p.partial, data[:n]...)
		data = data[n:]
		if len(p.partial) == recordSize(p.partial) {
			p.handle(p.partial)
			p.partial = p.partial[:0]
		}
	}
}

func (p *Peer) handle(record []byte) {
	if handler := p.mesh.handlers[record[0]]; handler != nil {
		handler(p, record[recordHead:])
	}
}
