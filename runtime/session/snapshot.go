package session

import (
	"errors"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

var errNumbers = errors.New("session: snapshot: numbers that no session has")

var errReference = errors.New("session: snapshot: a reference leads nowhere")

// Snapshot writes the table's state between two steps, or reads it into a table fresh from New. The random source is
// not included; its owner must save it.
func (t *Table) Snapshot(c *snapshot.Codec) {
	for _, v := range []*uint64{&t.wall, &t.now, &t.step, &t.runID, &t.ids} {
		c.Uint64(v)
	}
	skipTurnCount(c)
	c.Uint64(&t.wakeAsked)
	c.Uint64(&t.dropped)
	if c.Since(15) {
		c.Uint64(&t.socketMovedAt)
	}
	if c.Since(11) {
		c.Bool(&t.granted)
	}
	snapshot.Slice(c, &t.relays, func(r **relay) {
		if c.Reading() {
			*r = &relay{}
		}
		(*r).snapshot(c)
	})
	peers := t.inOrder()
	snapshot.Slice(c, &peers, func(p **peer) {
		if c.Reading() {
			*p = &peer{}
		}
		t.snapshotPeer(c, *p)
	})
	for _, p := range t.snapshotPeerList(c, t.parked) {
		t.park(p)
	}
	if !c.Since(17) {
		for _, r := range t.relays {
			r.snapshotWaiting(c, t)
		}
	}
}

// snapshotPeerList writes references to peers, or returns those that it reads.
func (t *Table) snapshotPeerList(c *snapshot.Codec, peers []*peer) (read []*peer) {
	for i := range c.Length(len(peers)) {
		if !c.Reading() {
			c.Address(&peers[i].url)
			continue
		}
		var url address.Address
		c.Address(&url)
		if t.peers[url] == nil {
			c.Fail(errReference)
			return nil
		}
		read = append(read, t.peers[url])
	}
	return read
}

func (t *Table) snapshotPeer(c *snapshot.Codec, p *peer) {
	c.Uint64(&p.id)
	c.Address(&p.url)
	for _, v := range []*uint64{&p.lastChunk, &p.fails, &p.holdUntil, &p.bothGood, &p.absentSince, &p.wakeAt} {
		c.Uint64(v)
	}
	c.Bool(&p.hadChunks)
	c.Bool(&p.absent)
	c.Bool(&p.gone)
	c.String(&p.pathReason)
	if c.Since(11) {
		p.snapshotRace(c)
	}
	snapshot.Slice(c, &p.relays, func(k **path) {
		if c.Reading() {
			*k = new(path)
			(*k).initRelay(p, &relay{})
		}
		(*k).snapshotRelayed(c, t)
	})
	snapshot.Slice(c, &p.channels, func(k **path) {
		if c.Reading() {
			*k = &path{peer: p}
		}
		(*k).snapshot(c)
	})
	if c.Reading() {
		t.peers[p.url] = p
		for _, pt := range p.channels {
			t.channels[pt.stub] = pt
		}
		if p.wakeAt != 0 {
			t.wakes.Add(p.wakeAt, p.id, p)
		}
	}
	snapshot.Slice(c, &p.sessions, func(s **Session) {
		if c.Reading() {
			*s = &Session{peer: p}
		}
		t.snapshotSession(c, *s)
	})
}

func (t *Table) snapshotSession(c *snapshot.Codec, s *Session) {
	set := uint8(s.key.Set)
	c.Byte(&set)
	s.key.Set = CarrierSet(set)
	c.String(&s.key.Lane)
	c.Uint64(&s.id)
	c.Uint64(&s.lastUse)
	skipTurnCount(c)
	for _, v := range []*uint64{
		&s.inc, &s.helloAt, &s.base, &s.next, &s.seen, &s.rto, &s.rtoAt, &s.pinc, &s.rinc, &s.rseen, &s.again,
		&s.epoch, &s.ackAt, &s.lastFrameAt, &s.inquiry.at, &s.inquiry.tries, &s.counters.top, &s.counters.acknowledged,
		&s.counters.resent, &s.counters.repeated,
	} {
		c.Uint64(v)
	}
	for _, v := range []*int{
		&s.queueBytes, &s.restoredQueued, &s.unseenCost, &s.undoneCost, &s.window, &s.largest, &s.bufferCost,
		&s.pendingCost, &s.ackChunks, &s.ackBytes,
	} {
		c.Int(v)
	}
	for _, v := range []*bool{&s.knows, &s.forceLong, &s.helloDue, &s.superseded} {
		c.Bool(v)
	}
	eachInc := func(entry *frame.Continue) {
		c.Uint64(&entry.Inc)
		c.Uint64(&entry.Fork)
	}
	snapshot.Slice(c, &s.continues, eachInc)
	snapshot.Slice(c, &s.earlierIncs, eachInc)
	snapshot.Slice(c, &s.resets, c.Uint64)
	s.progress.snapshot(c)
	t.snapshotMessages(c, s)
	byID := map[uint64]*message{}
	if c.Reading() {
		s.limits.recount(&t.numbers, s.outstanding.list(), s.part, s.queue.list())
		for _, m := range s.outstanding.list() {
			byID[m.id] = m
		}
		if s.part != nil {
			byID[s.part.id] = s.part
		}
		s.chunks.floor = s.base
	}
	chunk := func(ch *chunk) { ch.snapshot(c, byID) }
	chunks := s.chunks.dense.list()
	snapshot.Slice(c, &chunks, chunk)
	s.chunks.dense.set(chunks)
	snapshot.Slice(c, &s.controls, chunk)
	if c.Since(9) {
		t.windows[sending].snapshot(c, s)
		t.windows[receiving].snapshot(c, s)
	}
	if c.Since(8) {
		snapshot.Slice(c, &s.chunks.sparse, func(k *numberedChunk) {
			c.Uint64(&k.number)
			chunk(&k.chunk)
		})
		for _, v := range []*uint64{
			&s.chunks.floor, &s.limits.overtakeAt, &s.acks.takenEnd, &s.acks.ackedEnd, &s.acks.ackedBy,
			&s.probe.at, &s.probe.tries, &s.probe.resent, &s.probe.returned, &s.probe.through, &s.probe.frames,
		} {
			c.Uint64(v)
		}
		for _, v := range []*bool{&s.acks.enabled, &s.acks.due, &s.probe.pending} {
			c.Bool(v)
		}
	} else {
		s.probe.resent = s.next - 1
		s.probe.frames = 1
	}
	s.ackNow.snapshot(c)
	s.ackLater.snapshot(c)
	s.flows.snapshot(c)
	s.snapshotPaths(c)
	t.snapshotReceived(c, s)
	if c.Reading() {
		if !s.consistent() {
			c.Fail(errNumbers)
		}
		t.sessions.Put(s.id, s)
	}
}

// consistent reports whether a restored session's numbers are consistent, so that valid frames can be built from them.
func (s *Session) consistent() bool {
	if s.base > s.seen || s.seen >= s.next || s.next > frame.MaxVarint || !s.chunks.spans(s.base, s.next) ||
		len(s.continues) > frame.MaxContinues {
		return false
	}
	for _, entry := range s.continues {
		if entry.Fork == 0 || entry.Fork > frame.MaxVarint {
			return false
		}
	}
	var sparse []chunk
	for _, k := range s.chunks.sparse {
		sparse = append(sparse, k.chunk)
	}
	for _, list := range [][]chunk{sparse, s.chunks.dense.list(), s.controls} {
		for i := range list {
			d := list[i].describe()
			h := frame.Header{First: 1, Chunks: []frame.Chunk{d}}
			if _, err := h.Append(nil); err != nil || d.Length > 0 && list[i].message == nil {
				return false
			}
		}
	}
	last := uint64(0)
	for _, o := range s.pending.list() {
		if o.begin <= last || o.end < o.begin || o.end > s.handedOver() {
			return false
		}
		last = o.end
	}
	if s.handedOver() > s.rseen || s.handledEnd() > frame.MaxVarint {
		return false
	}
	done := s.done()
	return done <= s.rseen && s.rseen <= frame.MaxVarint && len(s.key.Lane) <= frame.MaxLane &&
		(s.key.Set == Relay || s.key.Set == Direct || s.key.Set == Relay|Direct)
}

func (t *Table) snapshotMessages(c *snapshot.Codec, s *Session) {
	each := func(m **message) {
		if c.Reading() {
			*m = &message{session: s}
		}
		x := *m
		for _, v := range []*uint64{&x.Msg, &x.Deadline, &x.id} {
			c.Uint64(v)
		}
		if c.Since(8) {
			c.Bool(&x.Response)
		} else {
			c.Uint64(new(uint64)) // a field of older versions: when the message was accepted
		}
		if c.Since(11) {
			c.Bool(&x.Request)
		}
		if c.Since(12) {
			c.Bool(&x.Lazy)
		}
		if c.Since(15) {
			c.Uint64(&x.Sliding)
			c.Uint64(&x.seenAt)
		}
		for _, v := range []*uint64{&x.at, &x.begin, &x.end} {
			c.Uint64(v)
		}
		c.Address(&x.From)
		c.Address(&x.To)
		c.Int(&x.Size)
		c.Int(&x.sent)
		c.Bool(&x.settled)
		if c.Reading() && (x.sent < 0 || x.sent > x.Size || x.begin == 0 && x.sent > 0) {
			c.Fail(errNumbers)
		}
		if c.Reading() && !x.settled {
			t.deadlines.Add(x.at, x.id, x)
		}
	}
	queue := s.queue.list()
	outstanding := s.outstanding.list()
	snapshot.Slice(c, &queue, each)
	snapshot.Slice(c, &outstanding, each)
	s.queue.set(queue)
	s.outstanding.set(outstanding)
	var part []*message
	if s.part != nil {
		part = []*message{s.part}
	}
	snapshot.Slice(c, &part, each)
	if len(part) > 0 {
		s.part = part[0]
	}
}

func (ch *chunk) snapshot(c *snapshot.Codec, messages map[uint64]*message) {
	flags := uint8(ch.flags)
	id := uint64(0)
	if ch.message != nil {
		id = ch.message.id
	}
	c.Byte(&flags)
	c.Uint64(&id)
	ch.flags = frame.ChunkFlags(flags)
	if c.Reading() && id != 0 {
		ch.message = messages[id]
		if ch.message == nil {
			c.Fail(errReference)
		}
	}
	var r controlFields
	if ch.control != nil {
		r = *ch.control
	}
	for _, v := range []*uint64{&ch.flow, &r.inc, &r.end} {
		c.Uint64(v)
	}
	c.Int(&ch.offset)
	c.Int(&ch.length)
	c.Address(&r.from)
	c.Address(&r.to)
	c.Byte(&r.code)
	if ch.flags == frame.Taken {
		c.Uint64(&r.count)
	}
	if c.Reading() && ch.flags.Control() {
		kept := r // a copy, so that r stays on the stack when writing
		ch.control = &kept
	}
}

func (f *flowTable) snapshot(c *snapshot.Codec) {
	if c.Reading() {
		f.reset()
	}
	snapshot.Slice(c, &f.byUse, func(x *flow) {
		index := f.index[*x]
		c.Address(&x.from)
		c.Address(&x.to)
		c.Uint64(&index)
		f.index[*x] = index
	})
	snapshot.Slice(c, &f.stale, c.Uint64)
}

// snapshotPaths writes or reads the session's references to paths. A reference is a position, counted from 1 through
// the peer's relays and then its channels; 0 is nil.
func (s *Session) snapshotPaths(c *snapshot.Codec) {
	relays := s.peer.relays
	all := append(relays[:len(relays):len(relays)], s.peer.channels...)
	each := func(k **path) {
		place := uint64(0)
		for i, x := range all {
			if *k == x {
				place = uint64(i) + 1
			}
		}
		c.Uint64(&place)
		switch {
		case !c.Reading() || place == 0:
		case place-1 < uint64(len(all)):
			*k = all[place-1]
		default:
			c.Fail(errReference)
		}
	}
	snapshot.Slice(c, &s.cursors, func(cur *cursor) {
		each(&cur.path)
		c.Uint64(&cur.at)
		c.Uint64(&cur.highest)
		cur.check.snapshot(c)
		if cur.path == nil {
			c.Fail(errReference)
		} else if c.Since(17) {
			cur.snapshotTurn(c, s)
		}
	})
	for i := range s.use {
		each(&s.use[i])
	}
	each(new(*path)) // a second relay. compat(0.6.0)
	if c.Since(11) {
		each(&s.lastRelay)
		s.bulk.snapshot(c, s.peer)
	}
}

func (t *Table) snapshotReceived(c *snapshot.Codec, s *Session) {
	n := s.rseen
	for left := c.Length(s.buffer.count); left > 0; left-- {
		if !c.Reading() {
			for n++; !s.buffer.has(n); n++ {
			}
		}
		a, _ := s.buffer.get(n)
		ch := s.buffer.chunk(n)
		direct := a.direct
		c.Uint64(&n)
		snapshotArrived(c, &ch, &direct)
		if c.Reading() {
			s.restoreArrived(c, t, n, &ch, direct)
		}
	}
	c.Bool(&s.open.begun)
	c.Uint64(&s.open.first)
	c.Uint64(&s.open.last)
	c.Int(&s.open.size)
	c.Uint64(&s.open.flow)
	c.Bool(&s.open.tooBig)
	each := func(o *pendingReceipt) {
		state := uint8(o.state)
		for _, v := range []*uint64{&o.begin, &o.end, &o.flow, &o.refusalAt} {
			c.Uint64(v)
		}
		c.Int(&o.cost)
		c.Byte(&state)
		c.Byte(&o.code)
		c.Bool(&o.again)
		if c.Since(8) {
			c.Bool(&o.report)
		}
		o.state = receiptState(state)
	}
	list := s.pending.list()
	snapshot.Slice(c, &list, each)
	s.pending.set(list)
	snapshot.Slice(c, &s.restoredPending, each)
	snapshot.Slice(c, &s.incoming, func(in *inflow) { in.snapshot(c) })
	s.trimDefined()
	snapshot.Slice(c, &s.defined, func(d *flowUndo) {
		c.Uint64(&d.number)
		c.Uint64(&d.flow)
		d.before.snapshot(c)
		if d.flow >= uint64(len(s.incoming)) {
			c.Fail(errReference)
		}
	})
}

func (in *inflow) snapshot(c *snapshot.Codec) {
	c.Address(&in.from)
	c.Address(&in.to)
	c.Bool(&in.defined)
	c.Bool(&in.moved)
}

func snapshotArrived(c *snapshot.Codec, ch *frame.Chunk, direct *bool) {
	flags := uint8(ch.Flags)
	c.Byte(&flags)
	ch.Flags = frame.ChunkFlags(flags)
	for _, v := range []*uint64{&ch.Flow, &ch.Inc, &ch.Number} {
		c.Uint64(v)
	}
	c.String(&ch.From)
	c.String(&ch.To)
	c.Byte(&ch.Code)
	if ch.Flags == frame.Taken {
		c.Uint64(&ch.Count)
	}
	c.Int(&ch.Length)
	c.Bool(direct)
}

// restoreArrived puts chunk n back in the reorder buffer. It fails the codec if n is out of range or a duplicate.
func (s *Session) restoreArrived(c *snapshot.Codec, t *Table, n uint64, ch *frame.Chunk, direct bool) {
	if n <= s.rseen || n > s.rseen+t.numbers.reach() || s.buffer.has(n) {
		c.Fail(errNumbers)
		return
	}
	s.buffer.put(s.rseen, n, ch, direct)
}
