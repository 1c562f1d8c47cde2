package host

import (
	"time"

	"github.com/hyroute/hyroute/p2p"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/stubs"
)

// confirmTimeout is how long after a reconnect a direct connection stays open without the node's confirmation.
const confirmTimeout = 4 * time.Second

// permits asks a node to confirm that the peer of each direct connection may still send: when the connection opens,
// after each reconnect to the node, and when the peer's token would expire (docs/internals/protocol.md, Direct peers).
// The loop owns the permits.
type permits struct {
	runtime *Runtime
	revoke  func(peer address.Address) // closes the direct connections to peer
	byPeer  map[address.Address]*permit
}

// A permit is the state of one peer's permission to use a direct connection.
type permit struct {
	stub   uint64
	peer   address.Address
	direct *p2p.Stub
	domain string // the domain of the node that confirms the permit
	text   string // the permit from the node's last answer, sent back with the next request
	timer  *time.Timer
}

func newPermits(r *Runtime, revoke func(peer address.Address)) *permits {
	return &permits{runtime: r, revoke: revoke, byPeer: map[address.Address]*permit{}}
}

// opened asks for the permit of a direct connection that has become live. The peer's signals have just passed through a
// node, so the answer has no deadline.
func (ps *permits) opened(stub uint64, peer address.Address, direct *p2p.Stub) {
	if old := ps.byPeer[peer]; old != nil {
		old.stopTimer()
	}
	p := &permit{stub: stub, peer: peer, direct: direct, domain: ps.runtime.domain}
	if direct.User() == "" && ps.runtime.nodes.get(peer.Domain(), peer.Domain()) != nil {
		p.domain = peer.Domain() // this runtime's node may never have seen the peer
	}
	ps.byPeer[peer] = p
	ps.ask(p)
}

// closed drops the permit of a direct connection that has ended.
func (ps *permits) closed(stub uint64, peer address.Address) {
	p := ps.byPeer[peer]
	if p == nil || p.stub != stub {
		return
	}
	p.stopTimer()
	delete(ps.byPeer, peer)
	if node := ps.nodeOf(p); node != nil {
		node.UnwatchPeer(peer)
	}
}

// nodeConnected asks a node that has connected to confirm all its permits again. A peer that is not confirmed within
// confirmTimeout is revoked.
func (ps *permits) nodeConnected(domain string) {
	for _, p := range ps.byPeer {
		if p.domain != domain {
			continue
		}
		asked := ps.ask(p)
		if asked {
			ps.startTimer(p, confirmTimeout, func() { ps.revoke(p.peer) })
		}
	}
}

// nodeLost stops the timers of a node's permits, so that direct connections stay open while the node is unreachable.
func (ps *permits) nodeLost(domain string) {
	for _, p := range ps.byPeer {
		if p.domain == domain {
			p.stopTimer()
		}
	}
}

// confirmed records a node's confirmation, and schedules the next request for when it expires.
func (ps *permits) confirmed(domain string, answer stubs.Permitted) {
	p := ps.byPeer[answer.Peer]
	if p == nil || p.domain != domain {
		return
	}
	p.text = answer.Permit
	p.direct.SetInfo(answer.Info)
	p.stopTimer()
	if answer.Expires > 0 {
		ps.startTimer(p, answer.Expires, func() { ps.ask(p) })
	}
}

func (ps *permits) clear() {
	for _, p := range ps.byPeer {
		p.stopTimer()
	}
	clear(ps.byPeer)
}

// ask requests the confirmation of a permit, and reports whether the node will answer.
func (ps *permits) ask(p *permit) bool {
	node := ps.nodeOf(p)
	if node == nil {
		return false
	}
	if p.domain != ps.runtime.domain {
		return node.WatchPeer(p.peer, nil, p.text) // only the runtime's own node is trusted about users
	}
	return node.WatchPeer(p.peer, new(p.direct.User()), p.text)
}

func (ps *permits) nodeOf(p *permit) *stubs.Node { return ps.runtime.nodes.get(p.domain, p.domain) }

// startTimer runs an action on the loop after a delay, unless the permit's timer is stopped or replaced first.
func (ps *permits) startTimer(p *permit, delay time.Duration, action func()) {
	p.stopTimer()
	var timer *time.Timer
	timer = time.AfterFunc(delay, func() {
		ps.runtime.inbox.put(task(func(*loop) {
			if p.timer == timer {
				action()
			}
		}))
	})
	p.timer = timer
}

func (p *permit) stopTimer() {
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
	}
}
