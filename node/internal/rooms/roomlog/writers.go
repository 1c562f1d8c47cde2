package roomlog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	minWriters    = 1024 // how many of its latest writers a log remembers
	writerCost    = 192
	markedEntries = 32
)

// A writer records the last entry that a log has from one client, so that a repeated append is stored only once.
type writer struct {
	last  uint64         // the writer's own number for its last entry
	index uint64         // the log index of that entry
	entry *journal.Entry // set only once a batch with the writer's last entry was dropped
}

// writers holds the writers of one log, by ID.
type writers map[uint64]*writer

func (all writers) last(id uint64) uint64 {
	if w := all[id]; w != nil {
		return w.last
	}
	return 0
}

func (all writers) note(s *storage, id, last, index uint64) *writer {
	w := all[id]
	if w == nil {
		w = &writer{}
		all[id] = w
		s.chargeMemory(writerCost)
	}
	if index > w.index {
		w.last = last
		w.index = index
	}
	return w
}

// keep stores a batch's writer if the batch, which is about to be dropped, is the only record of that writer. An
// offloaded log does not need this, because its header lists all writers.
func (all writers) keep(l *log, b *batch) {
	if w := all[b.writer]; w != nil && w.index == b.end() && l.offloaded == nil {
		w.entry = l.storage.set(w.entry, journal.RoomWriter, encodeWriter(l.entry.ID(), b.writer, w))
	}
}

// prune forgets the oldest writers, many at a time.
func (all writers) prune(s *storage) {
	if len(all) <= minWriters+minWriters/8 {
		return
	}
	ids := slices.SortedFunc(maps.Keys(all), func(a, b uint64) int { return cmp.Compare(all[b].index, all[a].index) })
	for _, id := range ids[minWriters:] {
		all.forget(s, id)
	}
}

func (all writers) forgetAll(s *storage) {
	for id := range all {
		all.forget(s, id)
	}
}

func (all writers) forget(s *storage, id uint64) {
	s.journal.Delete(all[id].entry)
	s.chargeMemory(-writerCost)
	delete(all, id)
}

// marks returns each writer's last number. With recent, it leaves out the writers that had stopped well before an
// index, whose marks would outweigh a read of a few entries. Their next entries reach that reader through the node.
func (all writers) marks(recent bool, index uint64) (marks [][2]uint64) {
	for id, w := range all {
		if !recent || w.index+markedEntries > index {
			marks = append(marks, [2]uint64{id, w.last})
		}
	}
	return marks
}
