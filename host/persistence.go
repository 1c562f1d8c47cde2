package host

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/hyroute/hyroute/host/internal/replay"
	"github.com/hyroute/hyroute/host/store"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/wire"
)

// leastJournal is the minimum size of the journal, in bytes, before it is compacted into a new snapshot. The journal
// must also have reached twice the size of the previous snapshot.
const leastJournal = 8 << 20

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

func newPersistence(s *store.Store) *persistence { return &persistence{store: s, limit: leastJournal} }

// attach sets the loop. It must be called before anything is stored.
func (k *persistence) attach(l *loop) {
	if k != nil {
		k.loop = l
	}
}

// whenStored calls f when the next step has been stored, or the store is closed. Without a store it calls f at once.
func (k *persistence) whenStored(f func()) {
	if k == nil {
		f()
		return
	}
	k.waits = append(k.waits, f)
}

// waiting counts the callbacks of whenStored that have not run.
func (k *persistence) waiting() int {
	if k == nil {
		return 0
	}
	return len(k.waits)
}

// stored runs and removes the oldest count callbacks of whenStored.
func (k *persistence) stored(count int) {
	if count == 0 {
		return
	}
	for _, f := range k.waits[:count] {
		f()
	}
	k.waits = slices.Delete(k.waits, 0, count)
}

func (k *persistence) numbers(now engine.Instant) savedNumbers {
	return savedNumbers{
		wall: wallOf(k.loop.runtime.options.Clock()), now: uint64(now),
		id: k.loop.runtime.lastID.Load(), msg: k.loop.outbox.last,
	}
}

// keepStep appends a step to the journal, in the format that readStep reads. The step's effects may be carried out only
// if it returns nil.
func (k *persistence) keepStep(now engine.Instant, events []engine.Event, effects []engine.Effect) error {
	if k == nil {
		return nil
	}
	k.frame = wire.AppendFrame(k.frame[:0], now, events...)
	numbers := k.numbers(now)
	k.text = numbers.append(k.text[:0])
	k.effects = wire.AppendEffects(k.effects[:0], effects)
	k.text = binary.AppendUvarint(k.text, uint64(replay.Checksum(k.effects)))
	k.text = binary.AppendUvarint(k.text, uint64(len(k.frame)))
	k.text = append(k.text, k.frame...)
	var contents [][]byte
	for _, e := range events {
		if e, ok := e.(*engine.MessagePosted); ok {
			contents = append(contents, k.loop.outbox.posted.get(e.Msg).content)
		}
	}
	k.text = binary.AppendUvarint(k.text, uint64(len(contents)))
	// Contents may be large, so they are not copied into text. They are written between slices of text instead.
	ends := k.ends[:0]
	for _, c := range contents {
		k.text = binary.AppendUvarint(k.text, uint64(len(c)))
		ends = append(ends, len(k.text))
	}
	k.ends = ends
	parts := k.parts[:0]
	from := 0
	for i, c := range contents {
		parts = append(parts, k.text[from:ends[i]], c)
		from = ends[i]
	}
	parts = append(parts, k.text[from:])
	err := k.store.Append(parts...)
	clear(parts)
	k.parts = parts
	return err
}

// keepState replaces the store's snapshot and journal with a snapshot of the whole state. It must be called between two
// steps.
func (k *persistence) keepState() error {
	if k == nil {
		return nil
	}
	machine, err := k.loop.machine.Snapshot()
	if err != nil {
		return err
	}
	l := k.loop
	s := saved{runtime: l.runtime.url, numbers: k.numbers(l.clock.now()), posted: l.outbox.posted.all(), machine: machine}
	return k.store.Replace(s.bytes())
}

// shorten compacts the store if the journal has grown large enough; see leastJournal.
func (k *persistence) shorten() {
	if k == nil || k.loop.phase == over {
		return
	}
	grown, base := k.store.Grown()
	if grown < max(k.limit, 2*base) {
		return
	}
	if err := k.keepState(); err != nil {
		// The journal is intact, so nothing is lost. Try again when it has doubled.
		k.loop.problem(fmt.Sprintf("cannot compact the store: %v", err))
		k.limit = 2 * grown
		return
	}
	k.limit = leastJournal
}

// end runs the remaining callbacks of whenStored, and closes the store.
func (k *persistence) end() error {
	if k == nil {
		return nil
	}
	k.stored(len(k.waits))
	return k.store.Close()
}

// restore rebuilds the core and the outbox as the previous run left them, and migrates a store of another version.
func (k *persistence) restore(f *former) error {
	dir := k.loop.runtime.options.Store
	replayed, err := replay.Run(f.journal(), k.loop.runtime.options.restored)
	if err != nil {
		return cannotRestore(dir, err)
	}
	k.loop.machine = replayed.Core
	if err := k.loop.outbox.restore(f, replayed.Effects); err != nil {
		return cannotRestore(dir, err)
	}
	k.loop.outbox.last = f.numbers.msg
	k.loop.runtime.lastID.Store(f.numbers.id + moreIDs)
	if f.lost > 0 {
		k.loop.problem(fmt.Sprintf("store %s: its state has lost its last %d bytes, and any messages in them", dir, f.lost))
	} else if f.torn > 0 {
		k.loop.problem(fmt.Sprintf("store %s: discarded an incomplete last record of %d bytes", dir, f.torn))
	}
	if replayed.Migrated {
		if err := k.keepState(); err != nil {
			return &Error{Code: NotStored, Err: fmt.Errorf("write the migrated store: %w", err)}
		}
	}
	return nil
}
