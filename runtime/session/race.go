package session

import "github.com/hyroute/hyroute/runtime/snapshot"

// Times are in ms, and rates in bytes per ms.
const (
	minRound   = 200      // least length of a round, which also lasts at least two round trips
	roundBytes = 64 << 10 // a round of a race lasts up to four times as long while fewer bytes have arrived
	maxRounds  = 20       // most rounds in one race
	cheapRace  = 16 << 20 // until the relay has moved so many bytes, a race waits three times as long for the transport
	fastEnough = 10_000   // a channel with this rate is not raced
	raceAgain  = 30_000   // how long a result holds
	probeAgain = 2000     // how long the first decision against a race holds; a busy host may have caused it
	maxPause   = 32 * raceAgain
)

// A race finds out whether a peer's relay is more than twice as fast as its data channel (session.md 4.7). While the
// race runs, both paths carry all bulk data, so the transfer has the speed of the faster one and each has time to ramp
// up. Their rates are measured in intervals called rounds. "Won" and "lost" are from the relay's point of view.
type race struct {
	channel, relay uint64 // the stubs being compared
	running        bool
	won            bool   // the relay is faster
	until          uint64 // when the last result expires
	pause          uint64 // wait after the last loss; doubles with each loss in a row

	busy    bool   // there was a backlog at the last update
	updated uint64 // time of the last update with a backlog
	elapsed uint64 // time with a backlog in this round

	direct, relayed meter
	sharing         sharingTest
}

// meter measures a path's throughput, round by round.
type meter struct {
	before      uint64 // flight.confirmed when this round began
	rounds      uint64
	bytes, time uint64 // totals of the completed rounds
	last        uint64 // rate in the last round
	recent      uint64 // mean rate of the last two rounds
	best        uint64
	flat        uint64 // rounds since the rate last rose a quarter above the best
}

func (m *meter) start(pt *path) { *m = meter{before: pt.flight.confirmed} }

func (m *meter) arrived(pt *path) uint64 { return pt.flight.confirmed - m.before }

func (m *meter) endRound(pt *path, elapsed uint64) {
	rate := m.arrived(pt) / elapsed
	if m.rounds == 0 {
		m.last = rate
	}
	m.rounds++
	m.bytes += m.arrived(pt)
	m.time += elapsed
	m.recent = (m.last + rate) / 2
	m.last = rate
	m.before = pt.flight.confirmed
	m.flat++
	if rate > m.best+m.best/4 {
		m.best = rate
		m.flat = 0
	}
}

// rate returns the higher of the recent and the overall rate, because a lossy path often stalls for two rounds.
func (m *meter) rate() uint64 { return max(m.recent, m.overall()) }

func (m *meter) overall() uint64 { return m.bytes / max(m.time, 1) }

// settled reports whether the path has ramped up. BBR ends its start-up phase on the same condition.
func (m *meter) settled() bool { return m.flat >= 2 }

// racePaths returns the good channel and the relay with a grant that may race, or neither.
func (p *peer) racePaths() (channel *channelPath, relay *relayPath) {
	for _, r := range p.relays {
		if relay == nil && r.socket.grant.rate != 0 && r.path.open() && r.path.state == good {
			relay = r
		}
	}
	for _, c := range p.channels {
		if c.path.state == good {
			channel = c
		}
	}
	if channel == nil || relay == nil {
		return nil, nil
	}
	return channel, relay
}

// comparePaths advances the peer's race. It creates the race at the first backlog while a relay has a grant.
func (p *peer) comparePaths(v *env) {
	channel, relay := p.racePaths()
	if relay == nil && p.race == nil {
		return
	}
	backlog := false
	for _, s := range p.active() {
		backlog = s.tx.bulk.update(v, s) || backlog
	}
	r := p.race
	switch {
	case relay == nil:
		r.busy = false
	case r != nil && r.channel == channel.stub && r.relay == relay.socket.stub:
		r.update(v, channel, relay, backlog)
	case backlog:
		p.race = &race{channel: channel.stub, relay: relay.socket.stub}
		p.race.watch(channel)
		p.race.update(v, channel, relay, backlog)
	case r != nil:
		*r = race{}
	}
}

// watch goes back to measuring the channel alone.
func (r *race) watch(channel *channelPath) {
	r.running = false
	r.won = false
	r.elapsed = 0
	r.sharing = newSharingTest(r.pause > 0)
	r.direct.start(&channel.path)
}

func (r *race) update(v *env, channel *channelPath, relay *relayPath, backlog bool) {
	switch {
	case r.busy:
		r.elapsed += v.now - r.updated
	case v.now >= r.updated+raceAgain || !r.running && !r.won:
		r.watch(channel) // the measurements are out of date
	}
	if r.busy || backlog {
		r.updated = v.now
	}
	r.busy = backlog
	if !backlog {
		return
	}
	switch roundOver := r.elapsed >= r.roundLength(channel, relay); {
	case (r.running || r.won) && !relay.encrypted:
		r.until = 0 // the host may only be changing keys
		r.watch(channel)
	case r.running:
		if roundOver {
			r.judge(v, channel, relay)
		}
	case r.won:
		if roundOver {
			r.relayed.endRound(&relay.path, r.elapsed)
			r.elapsed = 0
		}
		if r.relayed.recent < r.direct.overall() || v.now < relay.pausedUntil || v.now >= r.until {
			r.direct.start(&channel.path)
			r.start(relay)
		}
	default:
		if roundOver {
			r.direct.endRound(&channel.path, r.elapsed)
			r.elapsed = 0
		}
		r.consider(v, channel, relay)
	}
}

func (r *race) roundLength(channel *channelPath, relay *relayPath) uint64 {
	length := max(minRound, 2*channel.path.flight.Base, 2*relay.path.flight.Base)
	if r.running && r.direct.arrived(&channel.path)+r.relayed.arrived(&relay.path) < roundBytes {
		return 4 * length
	}
	return length
}

// outOfReach reports whether the channel is so fast that the relay need not be tried.
func (r *race) outOfReach(relay *relayPath) bool {
	return r.direct.last >= fastEnough || 2000*r.direct.rate() > relay.socket.grant.rate
}

// consider starts a race if one is worthwhile and the relay would not compete with the channel for one link.
func (r *race) consider(v *env, channel *channelPath, relay *relayPath) {
	switch {
	case v.now < r.until || r.outOfReach(relay):
		r.sharing = newSharingTest(r.pause > 0)
	case r.sharing.remaining >= maxSharingPings || r.sharing.remaining == 0 && !relay.encrypted:
		r.lose(v, channel)
	case r.sharing.remaining > 0:
		r.sharing.probe(v, relay)
	case r.direct.rounds > 0:
		r.direct.before = channel.path.flight.confirmed
		r.start(relay)
	}
}

func (r *race) start(relay *relayPath) {
	r.running = true
	r.elapsed = 0
	r.relayed.start(&relay.path)
}

// judge ends a round. It also ends the race once the slower path has ramped up.
func (r *race) judge(v *env, channel *channelPath, relay *relayPath) {
	r.direct.endRound(&channel.path, r.elapsed)
	r.relayed.endRound(&relay.path, r.elapsed)
	r.elapsed = 0
	// Setting up connections keeps the host busy, so one slow round then does not undo a clear lead.
	ahead := r.relayed.recent > 2*r.direct.rate() || r.relayed.overall() > 3*r.direct.overall()
	over := r.relayed.rounds >= maxRounds
	if channel.path.flight.trying && r.relayed.bytes < cheapRace { // on a lossy link, connections take seconds to open
		over = r.relayed.rounds >= 3*maxRounds
	}
	switch {
	case r.relayed.rounds < 2:
	case ahead && channel.path.flight.trying && !over:
		// The relay has to beat the first parallel connections. Further ones would take its processor time.
	case ahead && (r.direct.settled() || over):
		r.running = false
		r.won = true
		r.until = v.now + raceAgain
		r.pause = 0
	case !ahead && (r.relayed.settled() || over || r.outOfReach(relay)):
		r.lose(v, channel)
	}
}

func (r *race) lose(v *env, channel *channelPath) {
	if r.pause == 0 && !r.running {
		r.pause = probeAgain
	} else {
		r.pause = min(max(2*r.pause, raceAgain), maxPause)
	}
	r.until = v.now + r.pause
	r.watch(channel)
}

// wake returns when the round ends or a PING of the sharing test is due, or 0 for never.
func (r *race) wake(v *env, p *peer) uint64 {
	channel, relay := p.racePaths()
	if !r.busy || relay == nil {
		return 0
	}
	length := r.roundLength(channel, relay)
	at := r.updated + length - min(r.elapsed, length)
	if r.sharing.next > v.now {
		at = min(at, r.sharing.next)
	}
	return at
}

func (p *peer) snapshotRace(c *snapshot.Codec) {
	exists := p.race != nil
	c.Bool(&exists)
	if !exists {
		return
	}
	if c.Reading() {
		p.race = new(race)
	}
	r := p.race
	for _, v := range []*uint64{
		&r.channel, &r.relay, &r.until, &r.pause, &r.updated, &r.elapsed, &r.sharing.remaining, &r.sharing.next,
	} {
		c.Uint64(v)
	}
	c.Uint32(&r.sharing.nonce)
	for _, v := range []*bool{&r.running, &r.won, &r.busy} {
		c.Bool(v)
	}
	for _, m := range []*meter{&r.direct, &r.relayed} {
		for _, v := range []*uint64{&m.before, &m.rounds, &m.bytes, &m.time, &m.last, &m.recent, &m.best, &m.flat} {
			c.Uint64(v)
		}
	}
}
