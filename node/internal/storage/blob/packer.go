package blob

import (
	"context"
	"iter"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	// RewriteInterval is how often NATS must look for files to write again. It does so at once only for large ones.
	RewriteInterval = 3 * time.Second

	lookInterval = 250 * time.Millisecond
	quietAfter   = 4 * RewriteInterval // without a change for so long, the files are measured only now and then
	minTolerated = 2 * FileSize
	smallFile    = FileSize / 4
	summaryRoom  = 256 // about what the journal writes when a part has moved
)

// Owners gives a Packer access to the Refs of all blobs, each under a name.
type Owners interface {
	// Blobs yields the Refs. They may change meanwhile.
	Blobs() iter.Seq2[string, Ref]
	// Change calls apply within a group of the journal. Nothing else may change a Ref until apply returns.
	Change(apply func(Refs))
}

// Refs reads and updates the Refs of Owners during a Change.
type Refs interface {
	// Get returns the zero Ref if the name has no blob.
	Get(name string) Ref
	// Set stores a new Ref of the same blob.
	Set(name string, r Ref)
}

// A Packer frees the space of deleted blobs. It moves parts out of files with much waste to the end of the stream,
// until NATS writes those files again.
type Packer struct {
	Store  *Store
	Files  Files
	Owners Owners
	// Turn is a channel of capacity 1 that serves as a lock. A caller of the Store's Verify or Begin must hold it,
	// after Begin until the Batch has ended.
	Turn chan struct{}
	// Copied is called when the stream has copies of parts, and Moved when the journal's next record refers to them.
	Copied, Moved func()

	damaged map[uint64]bool // the sequences of parts that cannot be copied
	// Files that begin after the sequence limit hold only what the Packer has written since a blob was last added or
	// discarded. The Packer skips those files, which guarantees that packing ends.
	limit   uint64
	changes uint64

	seen              totals
	changed, measured time.Time
}

// Run packs until ctx ends.
func (p *Packer) Run(ctx context.Context) {
	p.damaged = map[uint64]bool{}
	var next time.Time
	for backoff := time.Second; ; {
		err := p.measureIfDue(ctx)
		if err == nil && !time.Now().Before(next) {
			var pause time.Duration
			pause, err = p.pack(ctx)
			next = time.Now().Add(pause)
		}
		pause := p.interval()
		if err == nil {
			backoff = time.Second
		} else {
			pause = backoff
			backoff = min(2*backoff, maxPause)
		}
		if sleep.For(ctx, pause) != nil {
			return
		}
		if err != nil && pause == maxPause {
			p.Store.logger.Warn("cannot free the space of deleted logs; will try again", "error", err)
		}
	}
}

func (p *Packer) measureIfDue(ctx context.Context) error {
	if now := p.Store.usage.get(); now != p.seen {
		p.seen = now
		p.changed = time.Now()
	}
	quiet := time.Since(p.changed) > quietAfter && time.Since(p.measured) < verifyInterval
	if quiet || !p.Store.Started() {
		return nil
	}
	return p.measure(ctx)
}

func (p *Packer) measure(ctx context.Context) error {
	before := p.Store.usage.get()
	size, err := p.Files.Size(ctx)
	if err != nil {
		return err
	}
	p.Store.usage.measure(size, int64(p.Files.Overhead()+checksumSize), before)
	p.measured = time.Now()
	return nil
}

// awaitDeletions waits until the garbage listed so far is deleted. That can take long, so it keeps measuring the files.
func (p *Packer) awaitDeletions(ctx context.Context) error {
	for done, goal := p.Store.garbage.progress(); done < goal; done, _ = p.Store.garbage.progress() {
		err := sleep.For(ctx, lookInterval/10)
		if err == nil && time.Since(p.measured) > p.interval() {
			err = p.measure(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// interval is the time between measurements, which take longer with more files.
func (p *Packer) interval() time.Duration { return lookInterval * time.Duration(1+p.seen.files>>32) }

// tolerated returns how many bytes of waste may stay. Moving parts costs writes, so the allowance is large while there
// is room, and small once writers are about to need the space.
func tolerated(t totals, room journal.Room) int64 {
	disk := room.Disk - 2*room.Refused // the largest message counts twice
	quota := room.Quota - room.Refused - t.inherited
	outsideQuota := max(t.waste()-t.excess(), 0)
	return min(max(minTolerated, t.blobs/8), max(disk/4, 0), max(quota/4, 0)+outsideQuota)
}

// pack frees some files if there is too much waste, and returns how long to wait before the next call.
func (p *Packer) pack(ctx context.Context) (pause time.Duration, err error) {
	t := p.Store.usage.get()
	room := p.Store.journal.Room()
	keep := tolerated(t, room)
	if t.waste() < keep+minGain {
		return 0, nil
	}
	// Without this wait, the files would seem emptier than NATS finds them.
	if err := p.awaitDeletions(ctx); err != nil {
		return 0, err
	}
	files, err := p.Files.List(ctx)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	s := newSurvey(files, p.parts)
	if t.changes != p.changes {
		p.changes = t.changes
		p.limit = s.end()
	}
	idle := max(time.Second, 20*time.Since(began))
	if s.waste() <= keep {
		return idle, nil
	}
	wanted := s.waste() - keep*3/4 // free more than necessary, so that the next deletion needs no survey
	plan := s.plan(wanted, p.limit, func(pt part) bool { return !p.damaged[pt.sequence] })
	if len(plan) > 0 {
		return p.execute(ctx, plan, idle)
	}
	diskShort := s.waste() > room.Disk-2*room.Refused // the quota leaves the last file's waste out
	if f := s.last; diskShort && f != nil && f.First <= p.limit && f.worthwhile() {
		return idle, p.closeFile(ctx, f)
	}
	return idle, nil
}

// parts yields the parts of all blobs.
func (p *Packer) parts(yield func(part) bool) {
	overhead := p.Files.Overhead() + checksumSize
	for owner, r := range p.Owners.Blobs() {
		for i, sequence := range r.parts {
			if !yield(part{owner, r.ID, i, sequence, int64(r.sizeOf(i) + overhead)}) {
				return
			}
		}
	}
}

// execute moves parts out of the planned files, one file at a time, so that the copies need little room. It returns
// how long to pause, which is idle if it could move nothing.
func (p *Packer) execute(ctx context.Context, plan []*usedFile, idle time.Duration) (pause time.Duration, err error) {
	pause = idle
	lowest := p.Store.Reclaimable()
	for _, f := range plan {
		parts := p.partsToMove(f)
		if len(parts) == 0 {
			continue
		}
		if err := p.move(ctx, parts); err != nil {
			return 0, err
		}
		if err := p.awaitDeletions(ctx); err != nil {
			return 0, err
		}
		if err := p.measure(ctx); err != nil {
			return 0, err
		}
		pause = 0
		waste := p.Store.Reclaimable()
		if waste > lowest+FileSize { // NATS has yet to write the files again
			return RewriteInterval, nil
		}
		// Beyond the quota there is room for the copies of two files, and a Scrub needs one of them.
		if p.Store.scrubbing.Load() && p.Store.journal.Room().Quota < 0 {
			return RewriteInterval, nil
		}
		lowest = min(lowest, waste)
	}
	return pause, nil
}

// partsToMove returns the parts that should move out of a file, or none if the disk has no room for them. A small file
// is emptied, so that repeated halving does not create ever more files. A file of a replicated stream is emptied too,
// because a replica with other file boundaries would otherwise only gain holes.
func (p *Packer) partsToMove(f *usedFile) []part {
	fits := func(parts []part) bool {
		var size int64
		for _, pt := range parts {
			size += pt.size
		}
		return p.hasRoom(size+int64(len(parts))*summaryRoom, f.live-size)
	}
	if (p.Files.Replicated() || f.Size <= smallFile) && fits(f.parts) {
		return f.parts
	}
	if parts := f.beyondHalf(); fits(parts) {
		return parts
	}
	return nil
}

// hasRoom reports whether the disk has room for new messages, and for NATS to write the rest of a file again.
func (p *Packer) hasRoom(messages, rest int64) bool {
	if p.Files.Replicated() {
		messages *= 2 // a replica writes them to the Raft log too
	}
	return messages+rest+maxPart <= p.Store.journal.Room().Usable
}
