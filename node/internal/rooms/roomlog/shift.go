package roomlog

import (
	"maps"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// Readers up to release 0.5.0 count the entries that they get, and take any jump of the index for a gap. To let them
// skip erased entries and notices, the node shifts their positions: it lowers the index by the number skipped so far,
// and adds that number to the run, which those readers take from each answer. A page therefore ends before the next
// skip. In a log with a secret the index is authenticated, so those readers get unreadable entries instead.
// compat(0.5.0)

const (
	maxCatchUps = 4096
	catchUpTime = 30 * time.Second
	// A reader asks without a pause until it reaches the end that its first answer named. If it asks for the log's end
	// so often in a row, each time within repeatTime, entries were erased after that answer, and only a gap frees it.
	maxRepeats = 16
	repeatTime = 2 * time.Second
)

// A catchUp is the state of an earlier release's reader that has yet to become current.
type catchUp struct {
	next roomwire.LogPosition // of its next request
	// end is the shifted end for a log that ends at logEnd, after so many erasures in the Store. Keeping it saves
	// counting the entries for each page.
	end, logEnd, erasures uint64
	repeats               int
	asked                 time.Time
}

// catchUps holds the readers that are catching up, by sender and room. The Store's lock guards it.
type catchUps map[[2]string]catchUp

func (all catchUps) expire(now time.Time) {
	maps.DeleteFunc(all, func(_ [2]string, c catchUp) bool { return now.Sub(c.asked) > catchUpTime })
}

// shift fits a page to its reader, whose position was shifted by so many indexes.
func (all catchUps) shift(p *page, l *log, q *roomwire.LogRequest, by uint64) {
	if p.records || l.check != "" {
		p.shiftBy(by)
		return
	}
	a := &p.answer
	p.shiftBy(by + p.dropHidden())
	key := [2]string{q.Sender, q.Room}
	c, continues := all[key]
	if continues && c.next == q.LogPosition && a.Index == q.Index {
		c.resume(p, l)
	} else {
		c = catchUp{}
		c.count(p, l)
	}
	c.noteRepeat(!q.Wait && q.Index == c.end && c.end < l.end)
	if c.repeats == maxRepeats { // no first answer has named more than the unshifted end
		a.Run = l.runs[len(l.runs)-1].id
		a.Index = l.end
		c = catchUp{end: l.end}
	}
	a.End = c.end
	c.next = roomwire.LogPosition{Run: a.Run, Index: a.Index + p.until - p.after}
	c.asked = time.Now()
	a.Marks = nil
	if q.Marks && c.next.Index == a.End {
		a.Marks = l.writers.marks(false, 0)
	}
	delete(all, key)
	if (c.next.Index < c.end || c.repeats > 0) && !q.Wait && len(all) < maxCatchUps {
		all[key] = c
	}
}

// count finds the shifted end for the reader of a page.
func (c *catchUp) count(p *page, l *log) {
	c.end = p.answer.Index + entriesAfter(l, p.after)
	c.logEnd = l.end
	c.erasures = l.storage.erasures.noted[inJournal]
}

// resume updates the shifted end. It counts again only if the log has changed, and something was erased.
func (c *catchUp) resume(p *page, l *log) {
	if c.logEnd != l.end && c.erasures != l.storage.erasures.noted[inJournal] {
		c.count(p, l)
		return
	}
	c.end += l.end - c.logEnd
	c.logEnd = l.end
}

// noteRepeat counts the requests in a row that find nothing at a shifted end.
func (c *catchUp) noteRepeat(atEnd bool) {
	switch {
	case !atEnd:
		c.repeats = 0
	case time.Since(c.asked) > repeatTime:
		c.repeats = 1
	default:
		c.repeats++
	}
}

func (p *page) shiftBy(n uint64) {
	a := &p.answer
	a.Run += n
	a.Index = p.after - n
	a.End -= n
	a.Trimmed -= min(n, a.Trimmed)
}

// dropHidden narrows the page to its first run of entries, and returns how many indexes precede that.
func (p *page) dropHidden() (leading uint64) {
	first := p.after
	for p.after < p.until && p.hides(p.after) {
		p.after++
	}
	p.batches = following(p.batches, p.after)
	p.until = p.after
	n := 0
	for ; n < len(p.batches) && p.until >= p.batches[n].start && !p.hides(p.until); n++ {
		b := &p.batches[n]
		p.until += b.runLength(p.until-b.start, b.count)
	}
	p.batches = p.batches[:n]
	return p.after - first
}

// hides reports whether the page has no entry to read just after an index.
func (p *page) hides(index uint64) bool {
	b := &following(p.batches, index)[0]
	return b.hides(index - b.start)
}

// entriesAfter returns the number of entries to read after an index.
func entriesAfter(l *log, index uint64) uint64 {
	if l.hidden == 0 {
		return l.end - index
	}
	n := l.start - min(index, l.start) // only the cache still has these, and it has no erased entries
	for _, b := range following(l.batches, index) {
		n += b.visible(max(index, l.start), l.end)
	}
	return n
}
