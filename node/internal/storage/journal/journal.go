package journal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

var (
	// ErrStopped means that the journal stores nothing more. The returned errors also wrap the cause. Changes that were
	// not synced may or may not have been stored.
	ErrStopped = errors.New("the journal has stopped")
	// ErrDamaged means that stored data is missing or unreadable.
	ErrDamaged = errors.New("the stored queue data is damaged")

	errClosed = errors.New("it was closed")
)

// A Log stores records at increasing positions above 0. Only Read and Space are called concurrently.
type Log interface {
	// Replay visits the records from the last Append's keep onwards.
	Replay(ctx context.Context, visit func(position uint64, record []byte) error) error
	// Read visits the records from first to last, both included. The visitor may keep them. An error stops the journal,
	// unless the records have become obsolete.
	Read(ctx context.Context, first, last uint64, visit func(position uint64, record []byte) error) error
	// Append stores a record atomically. Records before the position keep are then obsolete; a keep of 0 means all
	// earlier records. An error stops the journal.
	Append(ctx context.Context, record []byte, keep uint64) (position uint64, err error)
	// Trim frees the space of obsolete records.
	Trim(ctx context.Context) error
	// Pad makes later records go to other files than the earlier ones, so that a Trim can remove all of those from the
	// disk. It writes PadSize bytes. An error stops the journal.
	Pad(ctx context.Context) error
	// Space returns the free bytes, and how many of them new messages must leave for acknowledgements and compaction.
	Space() (free, reserve int64)
}

// A Journal is a durable set of entries, and is safe for concurrent use. An in-memory node has a nil Journal, on which
// Hold, Begin, Release, Sync, Err, Recovered and deleting a nil Entry or a zero Ref do nothing.
type Journal struct {
	log      Log
	ctx      context.Context
	stop     context.CancelCauseFunc
	running  sync.WaitGroup
	progress progress
	segments segmentCache

	mu        sync.Mutex
	work      sync.Cond // wakes the writer
	senders   sync.Cond // wakes the callers of Begin
	table     table
	compactor compactor
	claims    claims
	scrub     *scrub // nil unless Scrub is running
	recovered map[Kind][]*Entry
	groups    int    // open groups, which the end of a record must not split
	sealing   bool   // the writer is waiting for the open groups to end
	sealed    uint64 // how many records were passed to the writer
	awaited   bool   // a caller waits for the next record, so it is sealed even if it stays empty

	busySince time.Time // when the writer sealed the record that it works on; zero while it waits for the next
}

// Open replays a log and starts writing to it. ctx bounds only the replay. The log may exceed twice the size of the
// live entries by slack bytes before it is compacted.
func Open(ctx context.Context, log Log, slack int64, logger *slog.Logger) (*Journal, error) {
	j := &Journal{log: log, table: newTable(slack / 16), compactor: compactor{log: log, slack: slack, logger: logger}}
	j.segments.log = log
	j.segments.capacity = int(slack)
	j.compactor.trimmed = -slack // the last run may have ended before its trim
	j.work.L = &j.mu
	j.senders.L = &j.mu
	j.progress.changed.L = &j.progress.mu
	var err error
	if j.recovered, err = j.table.replay(ctx, log); err != nil {
		return nil, err
	}
	j.compactor.changed = j.table.end
	j.compactor.paused = j.table.index.groups > 0
	j.ctx, j.stop = context.WithCancelCause(context.Background())
	j.running.Go(func() {
		j.Fail(j.write())
		j.progress.fail(j.Err())
	})
	return j, nil
}

// Recovered returns the replayed entries of a kind, in the order of their creation. A second call returns none.
func (j *Journal) Recovered(kind Kind) []*Entry {
	if j == nil {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	defer delete(j.recovered, kind)
	return j.recovered[kind]
}

// Adopt replaces the data of a recovered entry by the value that was decoded from it.
func (j *Journal) Adopt(e *Entry, v Value) {
	j.mu.Lock()
	defer j.mu.Unlock()
	e.data = nil
	e.value = v
}

// Delete removes an entry. It does nothing if e is nil or already deleted.
func (j *Journal) Delete(e *Entry) {
	if e != nil {
		j.delete(e)
	}
}

func (j *Journal) delete(e *Entry) {
	j.mu.Lock()
	defer j.unlock()
	if e.segment != nil {
		j.table.delete(e)
	}
}

// unlock releases j.mu, and wakes the writer if a record is ready to be sealed.
func (j *Journal) unlock() {
	if j.groups == 0 && (j.sealing || j.dirty()) {
		j.work.Signal()
	}
	j.mu.Unlock()
}

func (j *Journal) dirty() bool { return j.awaited || len(j.table.pending) > 0 }

// Hold opens a group: the changes until Release are stored atomically. Hold never waits, and groups may nest. Code
// inside a group must not wait for the journal or call Begin, because no record is sealed while a group is open.
func (j *Journal) Hold() {
	if j != nil {
		j.addGroups(1)
	}
}

// Release ends the group of a Hold or Begin.
func (j *Journal) Release() {
	if j != nil {
		j.addGroups(-1)
	}
}

func (j *Journal) addGroups(n int) {
	j.mu.Lock()
	defer j.unlock()
	j.groups += n
}

// Begin is Hold for new messages. It waits while the pending record is full, and while the writer is trying to seal it,
// since overlapping groups would starve the writer. The caller must hold no lock that an open group needs.
func (j *Journal) Begin() {
	if j == nil {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	for j.ctx.Err() == nil && (j.sealing || j.claims.recordFull(&j.compactor, &j.table)) {
		j.senders.Wait()
	}
	j.groups++
}

// claim reserves about size bytes of disk space, and reports whether there was room. A refusal wakes the compactor.
func (j *Journal) claim(size int, reserve bool) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	granted := j.claims.grant(&j.compactor, &j.table, int64(size), reserve)
	if !granted {
		j.compactor.refused = true
		j.work.Signal()
	}
	return granted
}

// SetQuota makes the journal refuse new messages, as on a full disk, once the log and the blobs take that many bytes. 0
// means no quota.
func (j *Journal) SetQuota(bytes int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.compactor.quota = bytes
}

// CountBlobs adjusts the number of bytes that are stored outside the log but count against its quota.
func (j *Journal) CountBlobs(bytes int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.compactor.blobs += bytes
}

// Writes counts the entries that were added, changed or moved. If it stays the same, nothing new was stored.
func (j *Journal) Writes() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.table.encoded
}

// Horizon returns the number of the record that completes all changes and open groups so far. Pass it to Wait.
func (j *Journal) Horizon() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.groups == 0 && !j.dirty() {
		return j.sealed
	}
	j.awaited = true
	return j.sealed + 1
}

// Sync waits until all changes so far are stored. Any error matches ErrStopped. Do not call Sync inside a group.
func (j *Journal) Sync() error {
	if j == nil {
		return nil
	}
	return j.Wait(j.Horizon())
}

// Wait is Sync for the changes up to an earlier Horizon.
func (j *Journal) Wait(horizon uint64) error { return j.progress.wait(horizon) }

// AfterSync calls done with the result of a Sync, from another goroutine and in the order of the calls. done must not
// block.
func (j *Journal) AfterSync(done func(error)) { j.progress.notify(j.Horizon(), done) }

// write is the writer goroutine's loop. It stores one record at a time until the journal stops.
func (j *Journal) write() error {
	var buffer []byte
	for {
		j.mu.Lock()
		oldest := j.compactor.plan(&j.table)
		j.mu.Unlock()
		if err := j.compactor.load(j.ctx, oldest); err != nil {
			return err
		}
		s, err := j.seal(buffer)
		if err != nil {
			return err
		}
		if len(s.data) > 0 {
			position, err := j.log.Append(j.ctx, s.data, s.oldest.first)
			if err != nil {
				return err
			}
			j.mu.Lock()
			j.table.stored(s.segment, position)
			j.claims.inFlight = 0
			j.mu.Unlock()
			j.compactor.obsolete = s.oldest.offset
		}
		j.progress.advance()
		j.compactor.trim(j.ctx, s.urgent)
		if err := j.advanceScrub(s.scrub); err != nil {
			return err
		}
		buffer = s.data[:0]
		if cap(buffer) > maxPending/4 {
			buffer = nil
		}
	}
}

// A sealedRecord is ready to be written.
type sealedRecord struct {
	data            []byte
	segment, oldest *segment // oldest is the first that is still needed afterwards
	urgent          bool     // disk space is short
	scrub           *scrub   // set if this is the last record before the padding of a scrub
}

// seal waits until a record is due and no group is open, runs one compaction step, and returns the finished record. The
// next record is collected in buffer.
func (j *Journal) seal(buffer []byte) (s sealedRecord, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.busySince = time.Time{}
	for j.ctx.Err() == nil {
		j.sealing = j.sealing || j.dirty() || j.compactor.refused || j.compactor.due(&j.table)
		if j.sealing && j.groups == 0 {
			s.urgent = j.compactor.short(&j.table)
			if err := j.compactor.step(&j.table); err != nil {
				return s, err
			}
			s.segment = j.table.current
			s.oldest = j.table.oldest
			s.data = j.table.seal(buffer)
			s.scrub = j.beginScrub()
			j.sealed++
			j.busySince = time.Now()
			j.sealing = false
			j.awaited = false
			j.claims.promised = 0
			j.claims.inFlight = int64(len(s.data))
			j.senders.Broadcast()
			return s, nil
		}
		j.work.Wait()
	}
	return s, j.ctx.Err()
}

// Fail stops the journal at once. Err reports the cause of the first call.
func (j *Journal) Fail(cause error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.stop(fmt.Errorf("%w: %w", ErrStopped, cause))
	j.work.Signal()
	j.senders.Broadcast()
}

// Close stops the journal without storing pending changes, and returns when the Log is no longer used.
func (j *Journal) Close() {
	j.Fail(errClosed)
	j.running.Wait()
}

// Context returns a context that is cancelled when the journal stops.
func (j *Journal) Context() context.Context { return j.ctx }

// Err returns why the journal has stopped, or nil.
func (j *Journal) Err() error {
	if j == nil || j.ctx.Err() == nil {
		return nil
	}
	return context.Cause(j.ctx)
}

// Stalled returns for how long the writer has been waiting for the Log, or 0 if it has nothing to write.
func (j *Journal) Stalled() time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.busySince.IsZero() {
		return 0
	}
	return time.Since(j.busySince)
}

// Stats are a journal's totals, for monitoring.
type Stats struct {
	LiveBytes, LogBytes  int64  // the size of the live entries, and of the records that a replay would read
	BlobBytes            int64  // see CountBlobs
	Records, Compactions uint64 // since Open
	Full                 bool   // the disk has little or no room for new messages
}

// Stats returns the current totals.
func (j *Journal) Stats() Stats {
	j.mu.Lock()
	defer j.mu.Unlock()
	t := &j.table
	c := &j.compactor
	return Stats{t.live, t.span(), c.blobs, j.sealed, c.runs, c.short(t)}
}
