package roomlog

import (
	"errors"
	"slices"
	"sort"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/storage/blob"
)

const (
	maxCachedParts = 4 // the end of the header and the end of the data may each span two
	sectionCost    = 24
)

// An outline serves reads of a large offloaded log from the few sections of its header that they need. Loading the log
// would cost as much as it has batches.
type outline struct {
	blob     uint64 // the ID
	log      *log   // without batches; nil until the outline is read, and then unchanged, like sections
	sections []section

	// The Store's lock guards these fields.
	parts  []cachedPart // the oldest first
	memory int
	used   time.Time
}

type cachedPart struct {
	start int
	data  []byte
}

// outlines holds the outlines of the logs that were read lately. Its methods must be called with the Store's lock,
// unless noted otherwise.
type outlines struct {
	store  *Store
	byRoom map[string]*outline
}

func (all *outlines) charge(o *outline, bytes int) {
	o.memory += bytes
	all.store.storage.chargeMemory(bytes)
}

func (all *outlines) drop(room string) {
	if o := all.byRoom[room]; o != nil {
		all.charge(o, -o.memory)
		delete(all.byRoom, room)
	}
}

func (all *outlines) dropIdle(idle time.Duration) {
	for room, o := range all.byRoom {
		if time.Since(o.used) >= idle {
			all.drop(room)
		}
	}
}

// excerpt returns a copy of an unloaded log that has only the batches for a request, and the reader of its blob. It
// returns nil if the room has no such log, or the log must be loaded. It releases the lock while it reads.
func (all *outlines) excerpt(q *roomwire.LogRequest) (*log, rangeReader, error) {
	s := all.store
	for {
		x, unloaded := all.summaryOf(q.Room)
		if !unloaded || x.outline == 0 || !x.fits(s.retention(q.Room)) {
			return nil, nil, nil
		}
		o := all.open(x)
		read := all.readerOf(x, o)
		l, err := all.copyFor(q, x, o, read)
		now, unloaded := all.summaryOf(q.Room)
		if errors.Is(err, blob.ErrDiscarded) || !unloaded || now.blob.ID != x.blob.ID || now.start != x.start {
			continue
		}
		if err != nil || l.hasExpired(s.retention(q.Room)) {
			return nil, nil, err
		}
		return l, read, nil
	}
}

// summaryOf reports false unless the room has a log that is not loaded.
func (all *outlines) summaryOf(room string) (x summary, ok bool) {
	if at, _ := all.store.retain(room); at != nil && at.log == nil {
		return at.head(), true
	}
	return x, false
}

func (all *outlines) open(x summary) *outline {
	o := all.byRoom[x.Room]
	if o == nil || o.blob != x.blob.ID {
		if all.store.storage.pressure() == memoryShort {
			all.store.loader.unloadIdle(0)
		}
		all.drop(x.Room)
		o = &outline{blob: x.blob.ID}
		all.byRoom[x.Room] = o
	}
	o.used = time.Now()
	return o
}

// copyFor releases the lock while it reads.
func (all *outlines) copyFor(q *roomwire.LogRequest, x summary, o *outline, read rangeReader) (*log, error) {
	s := all.store
	if o.log == nil {
		if err := all.load(x, o, read); err != nil {
			return nil, err
		}
	}
	l := *o.log
	l.start = x.start
	l.excerptOf = &x.Description
	l.offloaded = &offloaded{location: x.location}
	if q.Do != roomwire.LogRead {
		return &l, nil
	}
	s.mu.Unlock()
	defer s.mu.Lock()
	return &l, window{&l, x, o.sections, read}.load(q)
}

func (all *outlines) load(x summary, o *outline, read rangeReader) error {
	s := all.store
	s.mu.Unlock()
	data, err := read(x.outline, x.headerSize-x.outline)
	s.mu.Lock()
	if err != nil || o.log != nil {
		return err
	}
	l, sections, err := readOutline(&s.storage, x, data)
	if err != nil {
		return err
	}
	o.log = l
	o.sections = sections
	if all.byRoom[x.Room] == o {
		all.charge(o, logCost+len(l.writers)*writerCost+len(sections)*sectionCost)
	}
	return nil
}

// readerOf returns a rangeReader that keeps the blob's latest parts, because newcomers all read the same ones.
func (all *outlines) readerOf(x summary, o *outline) rangeReader {
	return func(offset, size int) ([]byte, error) {
		out := make([]byte, 0, size)
		for len(out) < size {
			part, err := all.part(x, o, offset+len(out))
			if err != nil {
				return nil, err
			}
			rest := part.data[offset+len(out)-part.start:]
			out = append(out, rest[:min(len(rest), size-len(out))]...)
		}
		return out, nil
	}
}

// part returns the part that holds an offset. It must be called without the lock.
func (all *outlines) part(x summary, o *outline, offset int) (cachedPart, error) {
	s := all.store
	start, size := x.blob.PartAt(offset)
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(o.parts, func(p cachedPart) bool { return p.start == start }); i >= 0 {
		return o.parts[i], nil
	}
	s.mu.Unlock()
	data, err := s.loader.read(x.Room, x.blob, start, size)
	s.mu.Lock()
	part := cachedPart{start, data}
	if err != nil || all.byRoom[x.Room] != o {
		return part, err
	}
	if len(o.parts) == maxCachedParts {
		all.charge(o, -len(o.parts[0].data))
		o.parts = slices.Delete(o.parts, 0, 1)
	}
	o.parts = append(o.parts, part)
	all.charge(o, size)
	return part, nil
}

// A window reads the batches of an excerpt. It needs no lock.
type window struct {
	log      *log
	summary  summary
	sections []section
	read     rangeReader
}

// load gives the log the batches that page.read looks at for a request.
func (w window) load(q *roomwire.LogRequest) error {
	l := w.log
	index, ok := l.locate(q.LogPosition)
	if !ok {
		return nil // the request is refused
	}
	if q.Last > 0 {
		return w.loadBack(readEnd(q, index, l.end), uint64(q.Last))
	}
	after := max(index, l.start)
	size := 0
	for i := w.sectionAfter(after); i < len(w.sections)-1 && size < pageBytes; i++ {
		batches, err := w.section(i)
		if err != nil {
			return err
		}
		for _, b := range following(batches, after) {
			l.batches = append(l.batches, b)
			size += b.footprint()
		}
	}
	return nil
}

func (w window) loadBack(until, wanted uint64) error {
	l := w.log
	if until <= l.start {
		return nil
	}
	var loaded [][]batch
	for i := w.sectionAfter(until - 1); i >= w.sectionAfter(l.start) && wanted > 0; i-- {
		batches, err := w.section(i)
		if err != nil {
			return err
		}
		loaded = append(loaded, following(batches, l.start))
		_, wanted = countBack(batches, l.start, until, wanted)
	}
	slices.Reverse(loaded)
	l.batches = slices.Concat(loaded...)
	return nil
}

// sectionAfter returns the number of the section that has the entry after an index.
func (w window) sectionAfter(index uint64) int {
	return sort.Search(len(w.sections)-1, func(i int) bool { return w.sections[i+1].index > index })
}

func (w window) section(i int) ([]batch, error) {
	at := w.sections[i]
	next := w.sections[i+1]
	data, err := w.read(at.header, next.header-at.header)
	if err != nil {
		return nil, err
	}
	return readSection(w.summary, at, next, data)
}
