package session

import (
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// snapshotSession writes or reads a session. The stored order of the fields does not follow the parts.
func (x *sessionIndex) snapshotSession(c *snapshot.Codec, s *Session) {
	c.NoteKey(&s.partKey)
	hs := &s.handshake
	out := &s.out
	in := &s.in
	tx := &s.tx
	set := uint8(s.key.Set)
	c.Byte(&set)
	s.key.Set = CarrierSet(set)
	c.String(&s.key.Lane)
	c.Uint64(&s.id)
	if c.Reading() {
		s.connectParts()
	}
	lastUse := s.lastUse - x.discounted // so that a gap does not change the part of every peer
	c.Uint64(&lastUse)
	s.lastUse = lastUse + x.discounted
	skipTurnCount(c)
	for _, v := range []*uint64{
		&hs.inc, &hs.helloAt, &out.base, &out.next, &out.seen, &tx.rto, &tx.rtoAt, &hs.pinc,
		&in.rinc, &in.rseen, &in.again, &in.epoch, &in.ack.at, &in.ack.sentAt,
		&tx.inquiry.at, &tx.inquiry.tries, &tx.top, &out.acknowledged, &tx.resent, &in.repeated,
	} {
		c.Uint64(v)
	}
	for _, v := range []*int{
		&out.queueBytes, &out.restoredQueued, &out.unseenCost, &out.undoneCost, &hs.offer.window, &hs.offer.largest,
		&in.bufferCost, &in.pendingCost, &in.ack.chunks, &in.ack.bytes,
	} {
		c.Int(v)
	}
	for _, v := range []*bool{&hs.knows, &hs.forceLong, &hs.helloDue, &hs.superseded} {
		c.Bool(v)
	}
	eachInc := func(entry *frame.Continue) {
		c.Uint64(&entry.Inc)
		c.Uint64(&entry.Fork)
	}
	snapshot.Slice(c, &hs.continues, eachInc)
	snapshot.Slice(c, &hs.earlierIncs, eachInc)
	snapshot.Slice(c, &hs.resets, c.Uint64)
	if c.Since(15) {
		c.Uint64(&out.seenAt)
		c.Uint64(&in.begunAt)
		c.Uint64(&in.backlogAt)
	}
	out.snapshotMessages(c, x.env, s)
	byID := map[uint64]*message{}
	if c.Reading() {
		for _, m := range out.outstanding.list() {
			byID[m.id] = m
		}
		if out.part != nil {
			byID[out.part.id] = out.part
		}
	}
	chunk := func(ch *chunk) { ch.snapshot(c, byID) }
	out.chunks.dense.snapshot(c, chunk)
	in.refusals.snapshot(c, chunk)
	if c.Since(9) {
		x.windows[sending].snapshot(c, s)
		x.windows[receiving].snapshot(c, s)
	}
	if c.Since(8) {
		snapshot.LongSlice(c, &out.chunks.sparseChanges, &out.chunks.sparse, func(k *numberedChunk) {
			c.Uint64(&k.number)
			chunk(&k.chunk)
		})
		for _, v := range []*uint64{
			&out.chunks.floor, &out.limits.overtakeAt, &in.takenEnd, &out.ackedEnd, &out.ackedBy,
			&out.probe.at, &out.probe.tries, &out.probe.resent,
			&out.probe.returned, &out.probe.through, &out.probe.frames,
		} {
			c.Uint64(v)
		}
		skipFeature(c)
		for _, v := range []*bool{&in.takenDue, &out.probe.pending} {
			c.Bool(v)
		}
	} else {
		out.probe.assumeSent(out.next - 1)
	}
	if c.Since(11) {
		skipFeature(c)
		c.Uint64(&in.ack.asked)
	}
	if c.Since(12) {
		skipFeature(c)
		c.Uint64((*uint64)(&tx.lazy))
		c.Uint64((*uint64)(&in.ack.lazy))
	}
	if c.Since(18) {
		overLimit := in.overLimit
		skipFeature(c)
		for _, v := range []*bool{&out.peerFull, &overLimit} {
			c.Bool(v)
		}
		x.setOverLimit(s, overLimit)
		c.Uint64((*uint64)(&out.probe.opening))
	}
	if c.Since(19) {
		c.Bool(&hs.offer.outdated)
	}
	out.flows.snapshot(c)
	tx.snapshotPaths(c)
	in.snapshot(c, x.env)
	if c.Reading() {
		if !s.consistent() {
			c.Fail(errNumbers)
		}
		x.byID.Put(s.id, s)
	}
}

// consistent reports whether a restored session's numbers are consistent, so that valid frames can be built from them.
func (s *Session) consistent() bool {
	out := &s.out
	in := &s.in
	if out.base > out.seen || out.seen >= out.next || out.next > frame.MaxVarint ||
		!out.chunks.spans(out.base, out.next) || len(s.handshake.continues) > frame.MaxContinues {
		return false
	}
	for _, entry := range s.handshake.continues {
		if entry.Fork == 0 || entry.Fork > frame.MaxVarint {
			return false
		}
	}
	var sparse []chunk
	for _, k := range out.chunks.sparse {
		sparse = append(sparse, k.chunk)
	}
	for _, list := range [][]chunk{sparse, out.chunks.dense.list(), in.refusals.list()} {
		for i := range list {
			d := list[i].describe()
			h := frame.Header{First: 1, Chunks: []frame.Chunk{d}}
			if _, err := h.Append(nil); err != nil || d.Length > 0 && list[i].message == nil {
				return false
			}
		}
	}
	last := uint64(0)
	for _, o := range in.pending.list() {
		if o.begin <= last || o.end < o.begin || o.end > in.handedOver() {
			return false
		}
		last = o.end
	}
	if in.handedOver() > in.rseen || in.handledEnd() > frame.MaxVarint {
		return false
	}
	done := in.done()
	return done <= in.rseen && in.rseen <= frame.MaxVarint && len(s.key.Lane) <= frame.MaxLane &&
		(s.key.Set == Relay || s.key.Set == Direct || s.key.Set == Relay|Direct)
}

func (out *sendHalf) snapshotMessages(c *snapshot.Codec, v *env, s *Session) {
	each := func(m **message) {
		if c.Reading() {
			*m = &message{session: s}
		}
		x := *m
		c.NoteKey(&x.partKey)
		for _, field := range []*uint64{&x.Msg, &x.Deadline, &x.id} {
			c.Uint64(field)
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
		for _, field := range []*uint64{&x.at, &x.begin, &x.end} {
			c.Uint64(field)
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
			v.deadlines.add(x)
		}
	}
	out.queue.snapshot(c, each)
	out.outstanding.snapshot(c, each)
	var part []*message
	if out.part != nil {
		part = []*message{out.part}
	}
	snapshot.Slice(c, &part, each)
	if len(part) > 0 {
		out.part = part[0]
	}
	if c.Reading() {
		out.limits.recount(&v.numbers, out.outstanding.list(), out.part, out.queue.list())
		out.chunks.floor = out.base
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
	snapshot.LongSlice(c, &f.changes, &f.byUse, func(x *flow) {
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
func (tx *transmitter) snapshotPaths(c *snapshot.Codec) {
	p := tx.session.peer
	count := len(p.relays) + len(p.channels)
	each := func(k **path) {
		place := uint64(0)
		for i := range count {
			if *k == p.pathAt(i) {
				place = uint64(i) + 1
			}
		}
		c.Uint64(&place)
		switch {
		case !c.Reading() || place == 0:
		case place-1 < uint64(count):
			*k = p.pathAt(int(place - 1))
		default:
			c.Fail(errReference)
		}
	}
	snapshot.Slice(c, &tx.cursors, func(cur *cursor) {
		each(&cur.path)
		c.Uint64(&cur.at)
		c.Uint64(&cur.highest)
		cur.check.snapshot(c)
		if cur.path == nil {
			c.Fail(errReference)
		} else if c.Since(17) {
			cur.snapshotTurn(c, tx.session)
		}
	})
	for i := range tx.use {
		each(&tx.use[i])
	}
	each(new(*path)) // a second relay. stored(0.6.0)
	if c.Since(11) {
		each(&tx.lastRelay)
		tx.bulk.snapshot(c, p)
	}
}

// pathAt returns path i, counted from 0 through the peer's relays and then its channels.
func (p *peer) pathAt(i int) *path {
	if i < len(p.relays) {
		return &p.relays[i].path
	}
	return &p.channels[i-len(p.relays)].path
}

func (in *receiveHalf) snapshot(c *snapshot.Codec, v *env) {
	n := in.rseen
	for left := c.Length(in.buffer.count); left > 0; left-- {
		if !c.Reading() {
			for n++; !in.buffer.has(n); n++ {
			}
		}
		a, _ := in.buffer.get(n)
		ch := in.buffer.chunk(n)
		direct := a.direct
		c.Uint64(&n)
		snapshotArrived(c, &ch, &direct)
		if c.Reading() {
			in.restoreArrived(c, v, n, &ch, direct)
		}
	}
	c.Bool(&in.open.begun)
	c.Uint64(&in.open.first)
	c.Uint64(&in.open.last)
	c.Int(&in.open.size)
	c.Uint64(&in.open.flow)
	c.Bool(&in.open.tooBig)
	each := func(o *pendingReceipt) {
		state := uint8(o.state)
		for _, field := range []*uint64{&o.begin, &o.end, &o.flow, &o.refusalAt} {
			c.Uint64(field)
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
	in.pending.snapshot(c, each)
	in.restoredPending.snapshot(c, each)
	snapshot.LongSlice(c, &in.flows.changes, &in.flows.byIndex, func(f *inflow) { f.snapshot(c) })
	in.flows.trim(in.done())
	snapshot.LongSlice(c, &in.flows.undoChanges, &in.flows.undo, func(d *flowUndo) {
		c.Uint64(&d.number)
		c.Uint64(&d.flow)
		d.before.snapshot(c)
		if d.flow >= uint64(len(in.flows.byIndex)) {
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
func (in *receiveHalf) restoreArrived(c *snapshot.Codec, v *env, n uint64, ch *frame.Chunk, direct bool) {
	if n <= in.rseen || n > in.rseen+v.numbers.reach() || in.buffer.has(n) {
		c.Fail(errNumbers)
		return
	}
	in.buffer.put(in.rseen, n, ch, direct)
}

// skipFeature reads past the note of a feature that the peer had offered. stored(0.9.0)
func skipFeature(c *snapshot.Codec) {
	if !c.Since(19) {
		c.Bool(new(bool))
	}
}
