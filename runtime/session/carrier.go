package session

import "github.com/hyroute/hyroute/runtime/address"

// carrierState is this side's view of a path's health (session.md 4.1).
type carrierState uint8

const (
	fresh carrierState = iota // open, not yet validated
	good
	doubt // the lease has ended or a timeout fired, so the relay is used as well
	held  // held down after a failure: gets PINGs but no chunks
)

// carrier is one path to a peer: a relay if the relay field is set, and otherwise a data channel.
type carrier struct {
	peer        *peer
	relay       *relay
	stub        uint64 // the data channel's stub; 0 for a relay
	state       carrierState
	blocked     bool // the data channel's write buffer is full
	queued      bool // the path is in its relay's relayQueue
	given       allowance
	flight      flight
	hedge       hedge
	pausedUntil uint64 // relay: no chunks are sent before this time, as after a NOTICE
	pings       []ping // unanswered PINGs, oldest first
	nextPing    uint64 // earliest time of the next PING
	asked       bool   // send one PING even if there is no traffic
	smallOK     bool   // a small PING was answered
	largeOK     bool   // a large PING was answered
	streak      uint64 // PINGs answered in a row
	trusted     uint64 // start of the lease: usually when the newest answered PING was sent
	unanswered  int    // PINGs since the last answer
	silentSince uint64 // when the first of those PINGs was sent
	trial       trial  // relay only; data channels share peer.trial
	full        uint64 // NOTICEs of a full queue at the node since seen last advanced
	checkAt     uint64 // relay: when to PING so that a new socket names the peer; 0: not needed
	returned    uint64 // flight.given at the last NOTICE, after which all unseen chunks were resent
	encrypted   bool   // relay: the host encrypts the frames to the peer
	absent      bool   // relay: the node has reported the peer absent
	doubtSince  uint64
	heldSince   uint64
	goodSince   uint64
	forgiven    bool // the failure count was cleared since the path became good
	srtt        uint64
	measured    bool
}

// trial is the failure history that sets the length of a hold-down.
type trial struct {
	fails     uint64 // number of recent hold-downs
	holdUntil uint64
}

// tried returns the failure history that applies to the path. All data channels to a peer share one, so a new channel
// inherits the failures of the previous one.
func (c *carrier) tried() *trial {
	if c.relay != nil {
		return &c.trial
	}
	return &c.peer.trial
}

// ChannelOpened reports that stub is an open data channel to url. node is the relay to that peer's own node. If the
// peer already has Numbers.Channels channels, the oldest is closed.
func (t *Table) ChannelOpened(url address.Address, node, stub uint64) {
	p := t.peer(url, node)
	if len(p.sessions) == 0 && p.session(t, Key{Set: Relay | Direct}) == nil {
		t.act(&CloseChannel{Stub: stub, Peer: url})
		return
	}
	if t.channels[stub] != nil {
		return
	}
	if len(p.channels) == t.numbers.Channels {
		oldest := p.channels[0].stub
		t.act(&CloseChannel{Stub: oldest, Peer: url})
		t.ChannelGone(oldest, "surplus")
	}
	c := &carrier{peer: p, stub: stub}
	p.channels = append(p.channels, c)
	t.channels[stub] = c
	t.touch(p)
}

// ChannelGone reports that a data channel has closed.
func (t *Table) ChannelGone(stub uint64, reason string) {
	c := t.channels[stub]
	if c == nil {
		return
	}
	delete(t.channels, stub)
	p := c.peer
	for i, other := range p.channels {
		if other == c {
			p.channels = append(p.channels[:i:i], p.channels[i+1:]...)
			break
		}
	}
	for _, s := range p.sessions {
		s.forgetCursor(c)
	}
	p.why = reason
	t.touch(p)
}

// ChannelParallel reports whether a data channel's transport spreads large frames over several connections.
func (t *Table) ChannelParallel(stub uint64, parallel bool) {
	if c := t.channels[stub]; c != nil {
		c.flight.parallel = parallel
	}
}

// Channels returns the number of data channels to url, whether one of them is good, and the time before which no new
// one should be set up.
func (t *Table) Channels(url address.Address) (open int, usable bool, holdUntil uint64) {
	p := t.peers[url]
	if p == nil {
		return 0, false, 0
	}
	for _, c := range p.channels {
		usable = usable || c.state == good
	}
	return len(p.channels), usable, p.holdUntil
}

// ready reports whether the path accepts chunks, leaving aside its allowance for this step.
func (c *carrier) ready(t *Table) bool {
	if c.relay != nil {
		return c.relay.live && !c.relay.blocked && t.now >= c.pausedUntil
	}
	return !c.blocked
}

func (c *carrier) writable(t *Table) bool { return c.ready(t) && c.allowance().left(t) }

func (c *carrier) open() bool { return c.relay == nil || c.relay.live }

// wokenLate discards the unanswered PINGs after this runtime was suspended, and puts a good path into doubt.
func (c *carrier) wokenLate(t *Table) {
	c.pings = nil
	c.unanswered = 0
	c.silentSince = 0
	c.nextPing = 0
	if c.state == good {
		c.intoDoubt(t, "woken-late")
	}
}

// NetworkChanged reports that this runtime has moved to another network. Results from the old network no longer apply:
// data channels are in doubt until they answer a PING, and their hold-downs end.
func (t *Table) NetworkChanged() {
	for _, p := range t.inOrder() {
		p.holdUntil = min(p.holdUntil, t.now)
		for _, c := range p.channels {
			c.intoDoubt(t, "network-changed")
		}
		t.askChannels(p)
	}
}

// AskChannels sends a PING on each data channel to url, even if there is no traffic.
func (t *Table) AskChannels(url address.Address) {
	if p := t.peers[url]; p != nil {
		t.askChannels(p)
	}
}

func (t *Table) askChannels(p *peer) {
	for _, c := range p.channels {
		c.asked = true
		c.nextPing = 0
		t.touch(p)
	}
}

func (c *carrier) intoDoubt(t *Table, why string) {
	if c.state != good {
		return
	}
	c.state = doubt
	c.doubtSince = t.now
	c.nextPing = 0
	c.hedge.since = 0
	c.peer.why = why
	if why == "timeout" {
		c.largeOK = false // small PINGs may pass where payload does not, so require a large one
	}
}

// condemn holds the path down, for a time that doubles with each failure.
func (c *carrier) condemn(t *Table) {
	p := c.peer
	if x := c.tried(); c.state != held {
		x.fails++
		hold := uint64(1000) << min(x.fails-1, 16)
		x.holdUntil = t.now + min(hold, t.numbers.MaxHold)
		c.state = held
		c.heldSince = t.now
		c.smallOK = false
		c.largeOK = false
		p.why = "condemned"
		if c.relay == nil && p.decides(t) {
			t.act(&RestartChannel{Stub: c.stub, Peer: p.url})
		}
	}
	c.streak = 0
	c.unanswered = 0
	c.silentSince = 0
}

// judge updates the path's state from its PINGs and timers (session.md 4.1).
func (c *carrier) judge(t *Table) {
	n := &t.numbers
	p := c.peer
	if !c.judged() {
		c.state = good
		return
	}
	for len(c.pings) > 0 && t.now > c.pings[0].at+n.Lease {
		c.streak = 0 // an answer would be too old to prove anything
		c.pings = c.pings[1:]
	}
	silent := c.unanswered >= n.CondemnPings && t.now >= c.silentSince+n.Condemn
	switch c.state {
	case good:
		if !c.forgiven && t.now >= c.goodSince+n.Forgive {
			c.tried().fails = 0
			c.forgiven = true
		}
		if c.leaseRuns(t) && t.now > c.trusted+n.Lease {
			c.intoDoubt(t, "lease-over")
		}
		c.checkLate(t)
	case doubt:
		if silent && t.now >= c.doubtSince+n.Condemn {
			c.condemn(t)
		}
	case fresh, held:
		if c.valid(t) {
			c.becomeGood(t, "validated")
			break
		}
		if c.relay == nil && c.state == held && p.traffic(t) && t.now >= max(c.heldSince, c.trusted)+n.Abandon {
			t.act(&CloseChannel{Stub: c.stub, Peer: p.url})
			t.ChannelGone(c.stub, "abandoned")
			break
		}
		if silent {
			c.condemn(t)
		}
	}
}

// leaseRuns reports whether the end of the lease would put the path into doubt.
func (c *carrier) leaseRuns(t *Table) bool { return c.expected(t) && !c.allAnswered() }

// allAnswered reports whether a good channel has answered every PING. Time without PINGs is then no reason for doubt:
// if the channel died meanwhile, hedging covers the next message.
func (c *carrier) allAnswered() bool {
	return c.relay == nil && c.state == good && c.unanswered == 0 && len(c.pings) == 0
}

// valid reports whether a fresh or held path may become good. A small and a large PING must have been answered, and the
// lease must be running. After a failure, it also takes three answers in a row and the end of the hold-down.
func (c *carrier) valid(t *Table) bool {
	large := c.largeOK || c.relay != nil // a relay needs no large PING: the node reports oversized frames
	if !c.smallOK || !large || t.now > c.trusted+t.numbers.Lease {
		return false
	}
	x := c.tried()
	return x.fails == 0 || c.streak >= 3 && t.now >= x.holdUntil
}

func (c *carrier) becomeGood(t *Table, why string) {
	c.state = good
	c.goodSince = t.now
	c.forgiven = c.tried().fails == 0
	c.peer.why = why
	for _, s := range c.peer.sessions {
		s.rewind(c)
	}
}

// wake returns when the path next needs judge or a PING, or 0 for never.
func (c *carrier) wake(t *Table) uint64 {
	n := &t.numbers
	p := c.peer
	at := c.pingDue(t)
	traffic := p.traffic(t)
	switch c.state {
	case good:
		if c.leaseRuns(t) {
			at = earlier(at, c.trusted+n.Lease+1)
		}
		late, _ := c.lateAt(t)
		at = earlier(at, late)
		if !c.forgiven {
			at = earlier(at, c.goodSince+n.Forgive)
		}
	case doubt:
		if c.unanswered >= n.CondemnPings {
			at = earlier(at, max(c.silentSince, c.doubtSince)+n.Condemn)
		}
	case fresh, held:
		if c.unanswered >= n.CondemnPings {
			at = earlier(at, c.silentSince+n.Condemn)
		}
		if x := c.tried(); x.fails > 0 && c.streak >= 3 && x.holdUntil > t.now {
			at = earlier(at, x.holdUntil)
		}
		if c.relay == nil && c.state == held && traffic {
			at = earlier(at, max(c.heldSince, c.trusted)+n.Abandon)
		}
	}
	return at
}

// wakeRelay is wake for a relay. It also covers the end of a pause.
func (c *carrier) wakeRelay(t *Table) uint64 {
	at := c.relayPingDue(t)
	if c.judged() {
		at = c.wake(t)
	}
	if c.pausedUntil > t.now && c.open() {
		at = earlier(at, c.pausedUntil)
	}
	return at
}
