package roomlog

import (
	"iter"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// offloaded is the state of a log that is in memory, but whose journal entry is a summary. Such a log can be read and
// trimmed. Before any other change, the blocks that will remain are copied into the journal, and the log's next save
// then replaces the summary.
type offloaded struct {
	location
	movers int // requests that are copying its blocks
}

// notCopied is the error of a change that needs blocks of an offloaded log in the journal.
type notCopied struct {
	log   *log
	after uint64 // as in log.blocks
	frees bool   // the change frees space
}

func (*notCopied) Error() string { return "the log is offloaded" }

// blocks yields the blocks that would remain after a snapshot at the given index. For 0, it yields all blocks,
// including the snapshot's parts.
func (l *log) blocks(after uint64) iter.Seq[*block] {
	return func(yield func(*block) bool) {
		for i := range l.snapshot.parts {
			if after == 0 && !yield(&l.snapshot.parts[i]) {
				return
			}
		}
		for i := range l.batches {
			if l.batches[i].end() > after && !yield(&l.batches[i].block) {
				return
			}
		}
	}
}

// lacks reports whether any of l.blocks(after) is only in the blob, and not in the journal.
func (l *log) lacks(after uint64) bool {
	if l.offloaded != nil {
		for b := range l.blocks(after) {
			if b.ref.ID == 0 {
				return true
			}
		}
	}
	return false
}

// values yields each block with a function that builds its journal value from its data. id is the ID of the log's
// journal entry.
func (l *log) values(id uint64) iter.Seq2[*block, func(data []byte) blockValue] {
	return func(yield func(*block, func([]byte) blockValue) bool) {
		for i := range l.snapshot.parts {
			b := &l.snapshot.parts[i]
			value := func(data []byte) blockValue { return blockValue{fields: encodePart(id, b.user), data: data} }
			if !yield(b, value) {
				return
			}
		}
		for i := range l.batches {
			b := &l.batches[i]
			if !yield(&b.block, func(data []byte) blockValue { return b.value(id, data) }) {
				return
			}
		}
	}
}

// use marks the log as just used, which postpones its offloading.
func (l *log) use() {
	l.used = time.Now()
	l.version++
	if l.place != nil {
		l.storage.inJournal.MoveToBack(l.place)
	}
}

// enterJournal adds the log to the candidates for offloading, and leaveJournal removes it.
func (l *log) enterJournal() {
	if l.storage.blobs != nil {
		l.place = l.storage.inJournal.PushBack(l)
	}
}

func (l *log) leaveJournal() {
	if l.place != nil {
		l.storage.inJournal.Remove(l.place)
		l.place = nil
	}
}

// chargeMemory charges the budget for a log that is loaded, or with -1 releases it.
func (l *log) chargeMemory(sign int) {
	l.storage.chargeMemory(sign * (logCost + len(l.writers)*writerCost))
	for b := range l.blocks(0) {
		l.storage.hold(b, sign)
	}
}

// offload replaces the log's journal entries by a summary, which it returns. The caller must have opened a journal
// group, and must not use the log again.
func (l *log) offload(at location) *journal.Entry {
	s := l.storage
	l.recent.clear(s)
	l.chargeMemory(-1)
	l.leaveJournal()
	for b := range l.blocks(0) {
		s.journal.Drop(b.ref)
	}
	for _, w := range l.writers {
		s.journal.Delete(w.entry)
	}
	s.journal.Delete(l.entry)
	l.countOffloaded(1)
	s.offloads.Add(1)
	return s.set(nil, journal.OffloadedLog, summarize(l, at).encode())
}

func (l *log) countOffloaded(sign int) {
	if !l.tombstone {
		l.storage.offloaded.Add(int64(sign))
	}
}

// discardBlob marks the log's blob as garbage. Call it in the journal group that replaces or deletes the summary.
func (l *log) discardBlob() {
	l.storage.blobs.Discard(l.offloaded.blob)
	l.offloaded = nil
	l.countOffloaded(-1)
	delete(l.storage.loaded, l)
}

// returnToJournal turns an offloaded log whose blocks have all been copied into an ordinary one. The caller must then
// save it.
func (l *log) returnToJournal() {
	l.discardBlob()
	for id, w := range l.writers {
		if w.index <= l.start {
			w.entry = l.storage.set(nil, journal.RoomWriter, encodeWriter(l.entry.ID(), id, w))
		}
	}
	l.returned = true
	l.enterJournal()
	l.storage.returns.Add(1)
}

// setRef records where the journal has a copy of an offloaded block. The zero Ref means that it has none.
func (s *storage) setRef(b *block, ref journal.Ref) {
	s.hold(b, -1)
	b.ref = ref
	b.data = nil
	s.hold(b, 1)
}

// sparse reports whether more than half of an offloaded log's blob data has been trimmed.
func (l *log) sparse() bool {
	o := l.offloaded
	return o != nil && len(l.batches) > 0 && l.snapshot.id == 0 &&
		l.batches[0].offset-o.headerSize > (o.blob.Size-o.headerSize)/2
}

// inBlob returns the blocks whose data is neither in memory nor in the journal.
func inBlob(blocks []*block) []*block {
	return slices.DeleteFunc(slices.Clone(blocks), func(b *block) bool { return b.data != nil || b.ref.ID != 0 })
}
