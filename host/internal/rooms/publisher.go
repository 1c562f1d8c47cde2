package rooms

import (
	"maps"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/runtime/message"
)

// Limits on the bytes that no member has received yet. Above sendWindow, senders wait. Above maxUnreached, new messages
// are refused.
const (
	sendWindow   = 1 << 20
	maxUnreached = 16 << 20
)

// reserve is the extra space above maxUnreached for recipients that have nothing pending. The sum of the two stays
// below roomwire.MaxBacklog, at which the log drops batches.
const reserve = 8 << 20

// packetsPerSecond limits the size of packets to the node under a rate limit: each holds about 1/packetsPerSecond of
// one second's messages. The node accepts a whole packet and counts its messages afterwards.
const packetsPerSecond = 4

// A Publisher delivers a member's messages to the other members, either over one link per member or over a single link
// to the node. The relay counts a packet as one message, so under a rate limit messages go through the node unless all
// links use direct paths.
type Publisher struct {
	roster      *Roster
	directLimit int
	log         sendLog
	checkpoints checkpoints
	links       map[uint64]*link
	node        *link // the link to the node; nil while unused
	flushing    bool
	awaitsPause bool // a timer will make the log's unordered values due
	terms       roomwire.Terms
	relayed     bool // under a rate limit, some link is on the relay
}

// Direct reports whether the member sends to every other member itself, without fan-out by the node.
func (p *Publisher) Direct() bool { return p.hasLinks() && !p.relayed }

// reason says why Direct is false, or is empty.
func (p *Publisher) reason() string {
	switch {
	case p.terms.ReadOnly:
		return "read-only"
	case p.terms.ViaNode:
		return "messaging-rules"
	case !p.hasLinks():
		return "direct-limit"
	case p.relayed:
		return "rate-limit"
	}
	return ""
}

func (p *Publisher) hasLinks() bool {
	return len(p.roster.peers.all) < p.directLimit && !p.terms.ReadOnly && !p.terms.ViaNode
}

// rate returns the limit on messages per second, or 0 for none. It returns 0 during a flush, because a leaving member
// has no time to pace its messages.
func (p *Publisher) rate() int {
	if p.flushing {
		return 0
	}
	return p.terms.Rate
}

// setTerms records new terms and, if they differ, drops all links. The next reroute creates links for the new terms.
func (p *Publisher) setTerms(terms roomwire.Terms) {
	if terms != p.terms {
		p.terms = terms
		p.log.maxMessages = (terms.Rate + packetsPerSecond - 1) / packetsPerSecond
		p.startOver()
	}
}

// startOver drops all links, including their backoff state and known paths.
func (p *Publisher) startOver() {
	clear(p.links)
	p.node = nil
	p.relayed = false
}

// Add queues a message. It reports false if too much is pending. Messages to one stalled member do not block messages
// to other members.
func (p *Publisher) Add(head Head, form message.Form, value []byte) bool {
	excess := p.log.unreached - maxUnreached
	if excess > 0 && (head.To != 0 && excess > reserve || p.log.hasUnreached(head.To)) {
		return false
	}
	to := &p.log.everyone
	counts := []byte(nil)
	if head.To == 0 {
		p.checkpoints.beforeBroadcast()
	} else if peer := p.roster.peers.get(head.To); peer != nil {
		to, counts = &peer.recipient, p.checkpoints.beforeSend(peer, head.Key)
	} else {
		to = &recipient{} // the recipient has left
	}
	view := p.roster.view
	if head.asHost {
		view |= 1
		p.roster.term.acted = p.roster.term.serial
	}
	p.log.add(view, head, to, counts, form, value)
	return true
}

// WindowOpen reports whether senders may queue more messages without waiting.
func (p *Publisher) WindowOpen() bool {
	overRate := p.rate() > 0 && p.node != nil && p.log.unreachedMessages > p.rate()
	return p.log.unreached <= sendWindow && !overRate || p.flushing && p.Flushed()
}

// MayOverrun reports whether an answer to one member need not wait for the window. On links to each member, the window
// may be full only because that member is slow.
func (p *Publisher) MayOverrun() bool { return p.Direct() && p.log.unreached <= maxUnreached/2 }

// Hurry asks members for their delayed acknowledgements, so that Flush does not send the node batches that have already
// been delivered.
func (p *Publisher) Hurry() {
	p.log.due = p.log.last
	for _, l := range p.links {
		l.hurried = l.oneWay && l.lazyPackets > 0
	}
}

// Confirmed reports whether no delayed acknowledgement is outstanding.
func (p *Publisher) Confirmed() bool {
	for _, l := range p.links {
		if l.lazyPackets > 0 {
			return false
		}
	}
	return true
}

// Flush starts to hand the undelivered batches to the node, which delivers them before the leave event.
func (p *Publisher) Flush() {
	if p.Flushed() && p.node == nil {
		return
	}
	if p.rate() > 0 && !p.Flushed() {
		p.startOver()
	}
	p.flushing = true
	p.reroute()
}

// Flushed reports whether every batch has reached its recipients or the node.
func (p *Publisher) Flushed() bool {
	return len(p.log.batches) == 0 || p.node != nil && p.node.settled() == p.log.last
}

// progress returns a number that grows whenever a member or the node acknowledges more batches.
func (p *Publisher) progress() uint64 {
	delivered := p.log.dropped
	if p.node != nil {
		delivered = max(delivered, p.node.settled())
	}
	return p.log.reached + delivered
}

// Poll drops the batches that all members have, sends the datagrams that are due, and returns the packets to send now,
// in order. window is how many a link may have in flight.
func (p *Publisher) Poll(port layer.Port, window int) (packets []*Transmission) {
	now := port.Now
	drain := func(l *link, maxMessages int) {
		limit, copies := l.unordered.poll(l, port, p.roster.Self.ID)
		if copies != nil {
			packets = append(packets, copies)
		}
		for t := l.next(window, maxMessages, limit, now); t != nil; t = l.next(window, maxMessages, limit, now) {
			packets = append(packets, t)
		}
	}
	p.followPaths()
	settled := p.log.last
	for _, l := range p.links {
		if p.rate() == 0 || l.path == directPath && !p.relayed {
			drain(l, 0)
		} else {
			t := l.probe()
			if t != nil {
				packets = append(packets, t)
			}
		}
		p.log.reach(l.acknowledged)
		settled = min(settled, l.settled())
	}
	if p.Direct() {
		p.log.drop(settled)
	}
	if p.node != nil {
		drain(p.node, min(p.log.maxMessages, p.rate()))
	}
	return packets
}

// followPaths switches between the links and the node when a link has changed its path under a rate limit.
func (p *Publisher) followPaths() {
	relayed := false
	for _, l := range p.links {
		relayed = relayed || p.rate() > 0 && l.path != "" && l.path != directPath
	}
	if relayed != p.relayed {
		p.relayed = relayed
		p.reroute()
	}
}

// reroute adapts the links to the member list. A new link starts with the oldest batch; receivers drop duplicates.
func (p *Publisher) reroute() {
	peers, direct := &p.roster.peers, p.hasLinks()
	p.log.forget(func(to uint64) bool { return to != 0 && peers.get(to) == nil })
	maps.DeleteFunc(p.links, func(target uint64, l *link) bool {
		return !direct || peers.get(target) == nil || l.sender != p.roster.number
	})
	if p.Direct() && !p.flushing {
		p.node = nil
	} else if p.node == nil {
		p.node = &link{log: &p.log, sender: p.roster.number, greeted: true}
	}
	if !direct {
		return
	}
	for _, peer := range peers.all {
		if target := peer.number; p.links[target] == nil {
			p.links[target] = &link{log: &p.log, id: peer.id, sender: p.roster.number, target: target}
		}
	}
}
