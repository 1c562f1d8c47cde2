package roomlog

import (
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// A change is what an erasure makes of one batch, and the notices that tell readers of it. The batches have their data.
type change struct {
	batch   batch
	notices []batch
}

// size is about what the change writes to the journal.
func (c *change) size() int {
	size := len(c.batch.data) + blockOverhead
	for _, n := range c.notices {
		size += len(n.data) + blockOverhead
	}
	return size
}

// changeOf returns the change of a batch, which must have its data if keepsContent is true.
func (e *erasure) changeOf(old *batch) change {
	c := change{batch: *old}
	first, end := uint64(0), old.count
	if e.request.User == "" {
		first, _ = old.offsetOf(e.request.Writer, e.request.First)
		end = first + 1
	} else {
		c.batch.user = "" // the log forgets the user's name too, and so nobody pays for what remains
	}
	c.batch.erased = old.erased.with(first, end)
	c.batch.data = nil
	rest := old.data
	for offset := range old.count {
		var content []byte
		content, rest, _ = roomwire.CutSized(rest)
		if offset >= first && offset < end && !old.erased.has(offset) {
			content = e.proof
			c.addNotice(old.first+offset, e.proof)
		}
		c.batch.data = roomwire.AppendSized(c.batch.data, content)
	}
	return c
}

func (c *change) addNotice(number uint64, proof []byte) {
	if n := len(c.notices); n == 0 || c.notices[n-1].first+c.notices[n-1].count != number {
		c.notices = append(c.notices, batch{block: block{notices: true}, writer: c.batch.writer, first: number})
	}
	last := &c.notices[len(c.notices)-1]
	last.count++
	last.data = roomwire.AppendSized(last.data, proof)
}

// apply stores a change, and returns how many entries it has erased. The caller must have opened a journal group.
func (l *log) apply(ticket journal.Ticket, c change) (erased int) {
	s := l.storage
	b := &following(l.batches, c.batch.start)[0]
	l.countBatch(b, -1)
	s.drop(&b.block)
	*b = c.batch
	b.forOthers = min(b.forOthers, len(b.data)+blockOverhead)
	b.block = s.add(ticket, b.value(l.entry.ID(), b.data), b.user)
	l.countBatch(b, 1)
	for _, n := range c.notices {
		n.start = l.end
		n.time = l.written
		n.block = s.add(ticket, n.value(l.entry.ID(), n.data), "")
		l.add(n)
		erased += int(n.count)
	}
	return erased
}
