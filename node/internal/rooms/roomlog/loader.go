package roomlog

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	maxBlobReads = 8
	loadedTime   = 30 * time.Second // how long an unused offloaded log stays in memory
)

// A loader brings offloaded logs back: into memory for any request, and into the journal for a change. Unless noted
// otherwise, its methods must be called with the Store's lock, and release it while they wait.
type loader struct {
	store *Store
	reads chan struct{} // a semaphore separate from storage.reads, so a stalled stream blocks only offloaded logs
}

// load returns a room's log, or nil if it has none.
func (x *loader) load(room string) (*log, error) {
	s := x.store
	for {
		at := s.index.find(room)
		if at == nil {
			return nil, nil
		} else if at.log != nil {
			return at.log, nil
		}
		wanted := readSummary(at.summary.Fields())
		size := wanted.headerSize
		if wanted.blob.OnePart() {
			size = wanted.blob.Size
		}
		s.mu.Unlock()
		data, err := x.read(room, wanted.blob, 0, size)
		s.mu.Lock()
		at = s.index.find(room)
		if at == nil || at.log != nil || !at.blob().Equal(wanted.blob) {
			continue
		}
		if err == nil {
			err = x.install(at, data)
		}
		if err != nil {
			return nil, err
		}
	}
}

// install decodes an offloaded log into its slot. It charges the budget even beyond the limit, because the log was
// accepted earlier. If memory is short, it first unloads other logs.
func (x *loader) install(at *slot, data []byte) error {
	s, stored := &x.store.storage, readSummary(at.summary.Fields())
	l, err := readHeader(s, stored, data[:stored.headerSize])
	if err != nil {
		return err
	}
	if s.pressure() == memoryShort {
		x.unloadIdle(0)
	}
	if len(data) == stored.blob.Size {
		for b := range l.blocks(0) {
			b.data = bytes.Clone(data[b.offset:][:b.size])
		}
	}
	x.store.outlines.drop(at.room)
	at.chargeSummary(s, -1)
	l.entry = at.summary
	at.log = l
	at.summary = nil
	s.loaded[l] = true
	l.chargeMemory(1)
	l.use()
	s.loads.Add(1)
	s.policy.observe(StageLoaded)
	return nil
}

// unloadIdle frees the memory of the offloaded logs that have been unused for at least idle. It does not wait.
func (x *loader) unloadIdle(idle time.Duration) {
	x.store.outlines.dropIdle(idle)
	for l := range x.store.storage.loaded {
		if time.Since(l.used) >= idle {
			x.unload(l)
		}
	}
}

func (x *loader) unload(l *log) {
	if s := x.store; l.offloaded != nil && l.offloaded.movers == 0 && len(l.uploads) == 0 && s.log(l.room) == l {
		l.chargeMemory(-1)
		delete(s.storage.loaded, l)
		delete(s.active, l)
		s.index.find(l.room).unload(&s.storage, l.entry)
	}
}

// read returns a range of a room's blob. It must be called without the lock.
func (x *loader) read(room string, from blob.Ref, offset, size int) ([]byte, error) {
	s := x.store
	select {
	case x.reads <- struct{}{}:
		defer func() { <-x.reads }()
	case <-time.After(loadedTime / 3):
		return nil, ErrUnavailable
	}
	data, err := s.storage.blobs.Read(from, offset, size, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.index.find(room).blob().Equal(from)
	})
	if err != nil && !errors.Is(err, blob.ErrDiscarded) && !errors.Is(err, journal.ErrStopped) {
		s.storage.failures.Add(1)
		if errors.Is(err, ErrDamaged) {
			err = fmt.Errorf("the log of the room %q: %w", room, err)
			s.offloader.Logger.Error("a closed log cannot be read; restore a backup, or delete the log", "error", err)
		}
	}
	return data, err
}

// A rangeReader returns a range of a blob. It must be called without the lock.
type rangeReader func(offset, size int) ([]byte, error)

// readerOf returns the rangeReader of a log's present blob. It is nil for a log in the journal.
func (x *loader) readerOf(l *log) rangeReader {
	if l == nil || l.offloaded == nil {
		return nil
	}
	from := l.offloaded.blob
	return func(offset, size int) ([]byte, error) { return x.read(l.room, from, offset, size) }
}

// fill reads the data into blocks, which must be copies of a log's blocks in log order. It must be called without the
// lock, and reports false if the log has changed meanwhile.
func (x *loader) fill(read rangeReader, blocks []*block) (complete bool, err error) {
	if wanted := inBlob(blocks); len(wanted) > 0 {
		first, last := wanted[0], wanted[len(wanted)-1]
		data, err := read(first.offset, last.offset+last.size-first.offset)
		if errors.Is(err, blob.ErrDiscarded) {
			return false, nil
		} else if err != nil {
			return false, err
		}
		for _, b := range wanted {
			b.data = data[b.offset-first.offset:][:b.size]
		}
	}
	return x.store.storage.load(blocks)
}

// change calls apply. Whenever apply returns a notCopied error, change copies the missing blocks into the journal and
// calls apply again.
func (x *loader) change(apply func() error) error {
	for {
		err := apply()
		need, ok := errors.AsType[*notCopied](err)
		if !ok {
			return err
		}
		defer x.beginMove(need.log)()
		if err := x.copyBlocks(need); err != nil {
			return err
		}
	}
}

// beginMove pins an offloaded log in memory until end is called. If the log has not returned to the journal by then,
// the last end drops the copied blocks. Meanwhile the blob is left out of the disk quota, so that the data is not
// counted twice.
func (x *loader) beginMove(l *log) (end func()) {
	s := l.storage
	o := l.offloaded
	o.movers++
	if o.movers == 1 {
		s.journal.CountBlobs(-int64(o.blob.Size))
	}
	return func() {
		o.movers--
		if o.movers > 0 {
			return
		}
		s.journal.CountBlobs(int64(o.blob.Size))
		if l.offloaded == nil {
			s.policy.observe(StageReturned)
			return
		}
		for b := range l.blocks(0) {
			if b.ref.ID != 0 {
				s.journal.Drop(b.ref)
				s.setRef(b, journal.Ref{})
			}
		}
	}
}

// copyBlocks copies the needed blocks from the blob into the journal. It stops early if the log changes or is no longer
// offloaded.
func (x *loader) copyBlocks(need *notCopied) error {
	s := x.store
	l := need.log
	for step := 0; l.lacks(need.after); step++ {
		var some []*block
		size := 0
		read := x.readerOf(l)
		for b := range l.blocks(need.after) {
			if b.ref.ID == 0 && size < copyBytes {
				some = append(some, new(*b))
				size += b.footprint()
			}
		}
		s.mu.Unlock()
		complete, err := x.fill(read, some)
		if err == nil && step > 0 { // otherwise a large log would pile up in the journal's memory
			err = s.storage.journal.Sync()
		}
		s.mu.Lock()
		if err != nil || !complete || l.offloaded == nil {
			return err
		}
		if err := l.addCopies(some, size, need.frees); err != nil {
			return err
		}
		s.storage.policy.observe(StageCopying)
	}
	return nil
}

// addCopies writes the given blocks to the journal, except those that it already has.
func (l *log) addCopies(some []*block, size int, frees bool) error {
	s := l.storage
	data := map[int][]byte{}
	for _, b := range some {
		data[b.offset] = b.data
	}
	s.journal.Begin()
	defer s.journal.Release()
	ticket, err := s.admission.Admit(journal.Request{Disk: size, Reserve: frees})
	if err != nil {
		return err
	}
	for b, value := range l.values(l.entry.ID()) {
		if b.ref.ID == 0 && data[b.offset] != nil {
			s.setRef(b, ticket.AddPaged(journal.RoomBlock, value(data[b.offset])))
		}
	}
	return nil
}
