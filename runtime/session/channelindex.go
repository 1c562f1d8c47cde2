package session

import "github.com/hyroute/hyroute/runtime/address"

// channelIndex finds a table's data channels by stub, and keeps their peers' lists in step.
type channelIndex struct {
	*env
	byStub map[uint64]*channelPath
}

func (x *channelIndex) put(c *channelPath) { x.byStub[c.stub] = c }

func (x *channelIndex) reset() { x.byStub = map[uint64]*channelPath{} }

// open adds a data channel to the peer.
func (x *channelIndex) open(p *peer, stub uint64) {
	c := newChannelPath(p, stub)
	p.channels = append(p.channels, c)
	x.put(c)
	x.work.touch(p)
}

// close removes a data channel, and asks the owner to close it.
func (x *channelIndex) close(c *channelPath, reason string) {
	x.act(&CloseChannel{Stub: c.stub, Peer: c.path.peer.url})
	x.remove(c, reason)
}

func (x *channelIndex) remove(c *channelPath, reason string) {
	delete(x.byStub, c.stub)
	p := c.path.peer
	for i, other := range p.channels {
		if other == c {
			p.channels = append(p.channels[:i:i], p.channels[i+1:]...)
			break
		}
	}
	for _, s := range p.sessions {
		s.tx.forgetCursor(&c.path)
	}
	p.pathReason = reason
	x.work.touch(p)
}

// ChannelOpened reports that stub is an open data channel to url. node is the relay to that peer's own node. If the
// peer already has Numbers.Channels channels, the oldest is closed.
func (t *Table) ChannelOpened(url address.Address, node, stub uint64) {
	p := t.peer(url, node)
	if len(p.sessions) == 0 {
		t.admission.session(p, Key{Set: Relay | Direct})
	}
	if len(p.sessions) == 0 { // the table is full
		t.act(&CloseChannel{Stub: stub, Peer: url})
		return
	}
	if t.channels.byStub[stub] != nil {
		return
	}
	if len(p.channels) == t.numbers.Channels {
		t.channels.close(p.channels[0], "surplus")
	}
	t.channels.open(p, stub)
}

// ChannelGone reports that a data channel has closed.
func (t *Table) ChannelGone(stub uint64, reason string) {
	if c := t.channels.byStub[stub]; c != nil {
		t.channels.remove(c, reason)
	}
}

// ChannelParallel reports whether a data channel's transport spreads large frames over several connections, and
// whether it is still trying how many to use.
func (t *Table) ChannelParallel(stub uint64, parallel, trying bool) {
	if c := t.channels.byStub[stub]; c != nil {
		t.mark(c.path.peer)
		c.path.flight.setParallel(parallel, trying)
	}
}

// Channels returns the number of data channels to url, whether one of them is good, and the time before which no new
// one should be set up.
func (t *Table) Channels(url address.Address) (open int, usable bool, holdUntil uint64) {
	p := t.peers.byURL[url]
	if p == nil {
		return 0, false, 0
	}
	for _, c := range p.channels {
		usable = usable || c.path.state == good
	}
	return len(p.channels), usable, p.holdUntil
}

// NetworkChanged reports that this runtime has moved to another network. Results from the old network no longer apply:
// data channels are in doubt until they answer a PING, and their hold-downs end.
func (t *Table) NetworkChanged() {
	for _, p := range t.peers.inOrder() {
		p.holdUntil = min(p.holdUntil, t.now)
		for _, c := range p.channels {
			c.path.intoDoubt(&t.env, "network-changed")
		}
		p.askChannels(&t.env)
	}
}

// AskChannels sends a PING on each data channel to url, even if there is no traffic.
func (t *Table) AskChannels(url address.Address) {
	if p := t.peers.byURL[url]; p != nil {
		p.askChannels(&t.env)
	}
}
