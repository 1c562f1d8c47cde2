package session

import "github.com/hyroute/hyroute/runtime/internal/agenda"

// flusher visits the peers that have work or whose timer is due, and lets them send.
type flusher struct {
	*env
	peers      *peerIndex
	relays     *relayList
	channels   *channelIndex
	sweeper    *sweeper
	departures *departureQueue

	wakes     agenda.Agenda[*peer]
	wakeAsked uint64 // the last result of Table.Wake; 0: none
	granted   bool   // some relay has granted a bulk rate, so paths may be raced
}

// Flush runs the timers that are due and sends as much as the paths accept.
func (t *Table) Flush() { t.flusher.flush() }

func (f *flusher) flush() {
	if f.sweeper.due {
		f.sweeper.sweep()
	}
	f.deadlines.expireDue(f.env)
	f.scheduleDue()
	dirty := f.work.take()
	for _, p := range dirty {
		p.dirty = false
		f.prepare(p)
	}
	dirty = f.pump(dirty)
	for _, p := range dirty {
		p.visited = false
		blocked := p.sendBareFrames(f.env)
		if blocked && f.peers.has(p) { // the peer may have been dropped in this step
			p.awaitBlockedRelays()
		}
	}
	for _, p := range dirty {
		if at := p.wake(f.env); at != p.wakeAt {
			p.wakeAt = at
			f.addWake(p)
		}
		if len(p.sessions) > f.numbers.Unindexed {
			p.indexLanes(f.env)
		}
	}
	f.work.recycle(dirty)
	if f.server.enabled {
		f.departures.forgetDeparted()
	}
}

// scheduleDue schedules the peers whose timer is due.
func (f *flusher) scheduleDue() {
	for {
		at, _, p, ok := f.wakes.First()
		if !ok || at > f.now {
			return
		}
		f.wakes.Remove()
		if p.wakeAt == at {
			p.wakeAt = 0
			f.work.schedule(p)
		}
	}
}

// prepare runs the peer's timers and chooses its sessions' paths. Flush calls it before sending chunks.
func (f *flusher) prepare(p *peer) {
	f.mark(p)
	for _, s := range p.active() {
		s.tx.checkRTO(f.env)
	}
	// Closing a channel does not modify the slice being iterated.
	for _, c := range p.channels {
		abandoned := c.updateState(f.env)
		if abandoned {
			f.channels.close(c, "abandoned")
		}
	}
	surplus := p.prune(f.env)
	if surplus != nil {
		f.channels.close(surplus, "surplus")
	}
	for _, r := range p.relays {
		r.updateState(f.env)
	}
	gone := p.checkAbsence(f.env)
	if gone {
		f.peers.limitPartial(p)
		p.reportGone(f.env)
	}
	if f.server.enabled {
		p.limitWaiting(f.env)
		f.departures.note(p)
	}
	if f.granted {
		p.comparePaths(f.env)
	}
	if p.lanes != nil {
		p.checkLanePaths(f.env)
	}
	for _, s := range p.active() {
		p.sessionChanges.MarkKey(s.partKey)
		s.tx.choosePaths(f.env)
	}
}

func (f *flusher) allowRaces() { f.granted = true }

// addWake starts the peer's timer, if it has one.
func (f *flusher) addWake(p *peer) {
	if p.wakeAt != 0 {
		f.wakes.Add(p.wakeAt, p.id, p)
	}
}

// Wake returns when Flush next has work if no event comes first, or 0 for never. Advance compares its time with the
// last result to detect that this runtime was suspended.
func (t *Table) Wake() uint64 { return t.flusher.askWake() }

func (f *flusher) askWake() uint64 {
	f.wakeAsked = f.nextWake()
	return f.wakeAsked
}

// isLate reports whether a step at time now comes so long after the wake that this runtime was suspended.
func (f *flusher) isLate(now uint64) bool {
	return f.wakeAsked != 0 && now > f.wakeAsked+f.numbers.LateWake
}

func (f *flusher) forgetWake() { f.wakeAsked = 0 }

func (f *flusher) nextWake() uint64 {
	if !f.work.isEmpty() {
		return f.now
	}
	for _, r := range f.relays.all {
		if r.resumable() {
			return f.now
		}
	}
	next := f.departures.wake()
	for {
		at, _, p, ok := f.wakes.First()
		if !ok {
			break
		}
		if p.wakeAt != at {
			f.wakes.Remove()
			continue
		}
		next = earlier(next, at)
		break
	}
	at, found := f.deadlines.first()
	if found && (next == 0 || at < next) {
		next = at
	}
	return next
}

// earlier returns the earlier of two times, where 0 means never.
func earlier(a, b uint64) uint64 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}
