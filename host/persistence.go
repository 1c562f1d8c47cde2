package host

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/hyroute/hyroute/host/internal/replay"
	"github.com/hyroute/hyroute/host/internal/store"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/wire"
)

// minJournalBytes is the minimum size of the journal, in bytes, before it is compacted into a new snapshot. The journal
// must also have reached twice the size of the previous snapshot.
const minJournalBytes = 8 << 20

// persistence is the runtime's write-ahead log. It writes each step of the core to the store before the step's effects
// are carried out. A nil *persistence stores nothing. The loop owns it.
type persistence struct {
	loop  *loop
	store *store.Store
	limit int64    // the minimum journal size for the next compaction
	waits []func() // callbacks for when the next step has been stored

	// These buffers are reused for each step.
	frame, text []byte
	effects     []byte
	ends        []int
	parts       [][]byte
}

func newPersistence(s *store.Store) *persistence {
	return &persistence{store: s, limit: minJournalBytes}
}

// attach sets the loop. It must be called before anything is stored.
func (ps *persistence) attach(l *loop) {
	if ps != nil {
		ps.loop = l
	}
}

// whenStored calls f when the next step has been stored, or the store is closed. Without a store it calls f at once.
func (ps *persistence) whenStored(f func()) {
	if ps == nil {
		f()
		return
	}
	ps.waits = append(ps.waits, f)
}

// waiting counts the callbacks of whenStored that have not run.
func (ps *persistence) waiting() int {
	if ps == nil {
		return 0
	}
	return len(ps.waits)
}

// stored runs and removes the oldest count callbacks of whenStored.
func (ps *persistence) stored(count int) {
	if count == 0 {
		return
	}
	for _, f := range ps.waits[:count] {
		f()
	}
	ps.waits = slices.Delete(ps.waits, 0, count)
}

func (ps *persistence) numbers(now engine.Instant) savedNumbers {
	return savedNumbers{
		wall: wallOf(ps.loop.runtime.options.Clock()), now: uint64(now),
		id: ps.loop.runtime.lastID.Load(), msg: ps.loop.outbox.last,
	}
}

// storeStep appends a step to the journal, in the format that readStep reads. The step's effects may be carried out
// only if it returns nil.
func (ps *persistence) storeStep(now engine.Instant, events []engine.Event, effects []engine.Effect) error {
	if ps == nil {
		return nil
	}
	ps.frame = wire.AppendFrame(ps.frame[:0], now, events...)
	numbers := ps.numbers(now)
	ps.text = numbers.append(ps.text[:0])
	ps.effects = wire.AppendEffects(ps.effects[:0], effects)
	ps.text = binary.AppendUvarint(ps.text, uint64(replay.Checksum(ps.effects)))
	ps.text = binary.AppendUvarint(ps.text, uint64(len(ps.frame)))
	ps.text = append(ps.text, ps.frame...)
	var contents [][]byte
	for _, e := range events {
		if e, ok := e.(*engine.MessagePosted); ok {
			contents = append(contents, ps.loop.outbox.posted.get(e.Msg).content)
		}
	}
	ps.text = binary.AppendUvarint(ps.text, uint64(len(contents)))
	// Contents may be large, so they are not copied into text. They are written between slices of text instead.
	ends := ps.ends[:0]
	for _, c := range contents {
		ps.text = binary.AppendUvarint(ps.text, uint64(len(c)))
		ends = append(ends, len(ps.text))
	}
	ps.ends = ends
	parts := ps.parts[:0]
	from := 0
	for i, c := range contents {
		parts = append(parts, ps.text[from:ends[i]], c)
		from = ends[i]
	}
	parts = append(parts, ps.text[from:])
	err := ps.store.Append(parts...)
	clear(parts)
	ps.parts = parts
	return err
}

// storeState replaces the store's snapshot and journal with a snapshot of the whole state. It must be called between
// two steps.
func (ps *persistence) storeState() error {
	if ps == nil {
		return nil
	}
	machine, err := ps.loop.core.Snapshot()
	if err != nil {
		return err
	}
	l := ps.loop
	s := saved{runtime: l.runtime.url, numbers: ps.numbers(l.clock.now()), posted: l.outbox.posted.all(), core: machine}
	return ps.store.Replace(s.bytes())
}

// compact compacts the store if the journal has grown large enough; see minJournalBytes.
func (ps *persistence) compact() {
	if ps == nil || ps.loop.phase == stopped {
		return
	}
	grown, base := ps.store.Grown()
	if grown < max(ps.limit, 2*base) {
		return
	}
	if err := ps.storeState(); err != nil {
		// The journal is intact, so nothing is lost. Try again when it has doubled.
		ps.loop.reportProblem(fmt.Sprintf("cannot compact the store: %v", err))
		ps.limit = 2 * grown
		return
	}
	ps.limit = minJournalBytes
}

// end runs the remaining callbacks of whenStored, and closes the store.
func (ps *persistence) end() error {
	if ps == nil {
		return nil
	}
	ps.stored(len(ps.waits))
	return ps.store.Close()
}

// restore rebuilds the core and the outbox as the previous run left them, and migrates a store of another version.
func (ps *persistence) restore(previous *previousRun) error {
	dir := ps.loop.runtime.options.Store
	replayed, err := replay.Run(previous.journal(), ps.loop.runtime.options.restoreCore)
	if err != nil {
		return cannotRestore(dir, err)
	}
	ps.loop.core = replayed.Core
	if err := ps.loop.outbox.restore(previous, replayed.Effects); err != nil {
		return cannotRestore(dir, err)
	}
	ps.loop.outbox.last = previous.numbers.msg
	ps.loop.runtime.lastID.Store(previous.numbers.id + idReserve)
	if previous.lost > 0 {
		ps.loop.runtime.watchers.warnVisibly(fmt.Sprintf(
			"store %s: its state has lost its last %d bytes, and any messages in them", dir, previous.lost))
	} else if previous.torn > 0 {
		ps.loop.reportProblem(fmt.Sprintf("store %s: discarded an incomplete last record of %d bytes", dir,
			previous.torn))
	}
	if replayed.Migrated {
		if err := ps.storeState(); err != nil {
			return &Error{Code: NotStored, Err: fmt.Errorf("write the migrated store: %w", err)}
		}
	}
	return nil
}
