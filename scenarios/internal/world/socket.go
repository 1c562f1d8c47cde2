package world

import "github.com/hyroute/hyroute/runtime/engine"

// socket is a WebSocket between a body and a node.
type socket struct {
	body       *body
	node       *node
	stub       *stub
	life       int // of the body that opened it
	up, down   *pipe
	token      bool // the body asks to go on where it left off
	attached   bool // the node knows it
	closed     bool // the body's end is closed
	silent     bool // nothing passes, not even the body's close
	handles    map[uint64]string
	named      map[string]uint64 // by runtime URL: its newest handle
	sources    map[string]uint64
	lastSource uint64
}

// dial opens a socket for a node stub and tells the machine how it went.
func (b *body) dial(s *stub) {
	n := b.w.node(s.domain)
	if s.socket != nil { // a connection that is there ends
		s.socket.die(false, !s.socket.silent)
		s.socket = nil
	}
	b.tellStub(s, engine.StatusInProgress, false, "")
	s.dials++
	dial := s.dials
	delay := uint64(b.chance.between(5, 80))
	life := b.life
	b.w.after(delay, func() {
		if b.life != life || s.closed || s.dials != dial {
			return
		}
		if n == nil || !n.up || b.offline[n.number] > b.w.now {
			b.tellStub(s, engine.StatusDisconnected, false, "unreachable")
			return
		}
		b.open(s, n)
	})
}

func (b *body) open(s *stub, n *node) {
	if s.socket != nil {
		s.socket.die(false, !s.socket.silent)
	}
	delay := uint64(b.chance.between(2, 60))
	k := &socket{body: b, node: n, stub: s, life: b.life, token: s.token, handles: map[uint64]string{}, named: map[string]uint64{}, sources: map[string]uint64{}}
	k.up = b.w.newPipe("up "+b.name+n.domain, delay, 5)
	k.down = b.w.newPipe("down "+b.name+n.domain, delay, 5)
	k.up.rate = b.rate
	k.up.onMark = func(blocked bool) { b.tellMark(s, blocked) }
	s.socket = k
	known := s.token
	s.token = true
	// Frames follow some logins at once. The body cannot tell a session that has expired from one that the node has.
	pipelined := (b.index+s.dials)%3 != 0
	if pipelined {
		k.token = known && (n.remembers[b.url.String()] || s.dials%2 == 0)
	}
	k.up.send(200, func() {
		resumed := n.up && n.attach(k)
		if known || pipelined {
			k.down.send(200, func() {
				if s.socket == k {
					b.tellStub(s, engine.StatusLive, resumed, "")
				}
			})
		}
		if rate := b.bulkRelay(); rate > 0 {
			k.down.send(30, func() {
				if b.hears(k) {
					b.tell(&engine.RelayGranted{Stub: s.id, Rate: rate})
				}
			})
		}
	})
	switch {
	case s.closed || s.failed || !b.alive:
	case pipelined:
		b.tell(&engine.OpenSent{Stub: s.id, Resuming: k.token})
	case !known:
		b.tellStub(s, engine.StatusLive, false, "")
	}
}

func (b *body) bulkRelay() uint64 { return uint64(b.w.plan.Bodies[b.index].BulkRelay) }

// fallSilent drops everything in both directions. Only the node's heartbeat ends the socket by itself.
func (k *socket) fallSilent() {
	k.silent = true
	k.up.close()
	k.down.close()
	k.body.w.after(halfOpen, func() { k.die(false, true) })
}

// die ends the socket; each end learns of it or not.
func (k *socket) die(bodyKnows, nodeKnows bool) {
	k.up.close()
	if nodeKnows || bodyKnows {
		k.down.close()
	}
	if nodeKnows && k.attached {
		k.attached = false
		k.node.detach(k)
	}
	if !k.closed && bodyKnows && k.life == k.body.life && k.stub.socket == k {
		k.stub.socket = nil
		if !k.stub.closed {
			reason := "lost"
			if k.silent {
				reason = "timed-out"
			}
			k.body.tellStub(k.stub, engine.StatusDisconnected, false, reason)
		}
	}
	k.closed = k.closed || bodyKnows
}
