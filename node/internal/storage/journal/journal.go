// Package journal keeps a set of entries durable. It packs their changes into records, appends one record at a time to
// a Log, and compacts the log by writing old entries again (docs/internals/data-format.md). Messages and deliveries are paged:
// memory has only an index of them, and their content is read back from the log.
//
// Every write needs a Ticket from the node's Admission. Changes do not wait for the disk. Whoever tells a client of
// one first calls Sync or AfterSync.
package journal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
)

var (
	// ErrStopped wraps the cause for which a journal stores nothing more. Unsynced changes may have been stored.
	ErrStopped = errors.New("the journal has stopped")
	// ErrDamaged means that stored data is missing or unreadable.
	ErrDamaged = errors.New("the stored queue data is damaged")

	errClosed = errors.New("it was closed")
)

// A Log stores records at increasing positions above 0. Only Read and Space are called concurrently.
type Log interface {
	// Replay visits the records from the last Append's keep onwards.
	Replay(ctx context.Context, visit func(position uint64, record []byte) error) error
	// Read visits the records from one position to another, both included. The visitor may keep them. An error is
	// final, unless the records have become obsolete.
	Read(ctx context.Context, first, last uint64, visit func(position uint64, record []byte) error) error
	// Append stores a record whole or not at all. Records before keep are then obsolete; 0 means all earlier ones.
	// An error is final.
	Append(ctx context.Context, record []byte, keep uint64) (position uint64, err error)
	// Trim frees the space of obsolete records.
	Trim(ctx context.Context) error
	// Space returns the free bytes, and how many of them new messages must leave for acknowledgements and compaction.
	Space() (free, reserve int64)
}

// A Journal is safe for concurrent use. A nil Journal stands for a node in memory: Hold, Begin, Release, Sync, Err,
// Recovered and deleting a nil Entry or a zero Ref do nothing.
type Journal struct {
	log      Log
	ctx      context.Context
	stop     context.CancelCauseFunc
	running  sync.WaitGroup
	progress progress
	segments segmentCache

	mu        sync.Mutex
	work      sync.Cond // for the writer
	senders   sync.Cond // for Begin
	table     table
	compactor compactor
	claims    claims
	recovered map[Kind][]*Entry
	groups    int    // open groups, which the end of a record must not split
	sealing   bool   // the writer waits for them
	sealed    uint64 // how many records were passed to the writer
	awaited   bool   // somebody waits for the next record, even if it stays empty
}

// Open replays a log and starts writing to it. ctx bounds only the replay. The log may exceed twice the size of the
// live entries by slack bytes before it is compacted.
func Open(ctx context.Context, log Log, slack int64, logger *slog.Logger) (*Journal, error) {
	j := &Journal{log: log, table: newTable(slack / 16), compactor: compactor{log: log, slack: slack, logger: logger}}
	j.segments.log, j.segments.capacity = log, int(slack)
	j.compactor.trimmed = -slack // the last run may have ended before its trim
	j.work.L, j.senders.L, j.progress.changed.L = &j.mu, &j.mu, &j.progress.mu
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

// Recovered hands over the replayed entries of a kind, in the order of their creation. A second call returns none.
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
	e.data, e.value = nil, v
}

// Delete removes an entry, which may be nil or deleted.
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

// unlock also wakes the writer, if it has a record to seal.
func (j *Journal) unlock() {
	if j.groups == 0 && (j.sealing || j.dirty()) {
		j.work.Signal()
	}
	j.mu.Unlock()
}

func (j *Journal) dirty() bool { return j.awaited || len(j.table.pending) > 0 }

// Hold opens a group: the changes until Release are stored together or not at all. It never waits, and groups may nest.
// Nothing in a group may wait for the journal or call Begin.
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

// Begin is Hold for new messages. It gives way to the writer, which overlapping groups would starve, so the caller must
// hold no lock that a group needs.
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

// claim reports whether the disk has room for about size bytes.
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

// SetQuota refuses new messages once the log has that many bytes, as if the disk were full. 0 means no quota.
func (j *Journal) SetQuota(bytes int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.compactor.quota = bytes
}

// CountBlobs adds to the bytes that are stored beside the log, and count against its quota.
func (j *Journal) CountBlobs(bytes int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.compactor.blobs += bytes
}

// Horizon returns the number of the record that completes the changes and open groups so far.
func (j *Journal) Horizon() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.groups == 0 && !j.dirty() {
		return j.sealed
	}
	j.awaited = true
	return j.sealed + 1
}

// Sync waits until all changes so far are stored. The error is an ErrStopped.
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

// write stores one record after the other, until the journal stops.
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
		if buffer = s.data[:0]; cap(buffer) > maxPending/4 {
			buffer = nil
		}
	}
}

// A sealedRecord is ready to be written.
type sealedRecord struct {
	data            []byte
	segment, oldest *segment // oldest is the first that is still needed afterwards
	urgent          bool     // disk space is short
}

// seal waits for changes and ends their record. The next one is collected in buffer.
func (j *Journal) seal(buffer []byte) (s sealedRecord, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for j.ctx.Err() == nil {
		j.sealing = j.sealing || j.dirty() || j.compactor.refused || j.compactor.due(&j.table)
		if j.sealing && j.groups == 0 {
			s.urgent = j.compactor.short(&j.table)
			if err := j.compactor.step(&j.table); err != nil {
				return s, err
			}
			s.segment, s.oldest = j.table.current, j.table.oldest
			s.data = j.table.seal(buffer)
			j.sealed, j.sealing, j.awaited = j.sealed+1, false, false
			j.claims.promised, j.claims.inFlight = 0, int64(len(s.data))
			j.senders.Broadcast()
			return s, nil
		}
		j.work.Wait()
	}
	return s, j.ctx.Err()
}

// Fail stops the journal at once. The first cause counts.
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

// Context ends when the journal stops.
func (j *Journal) Context() context.Context { return j.ctx }

// Err returns why the journal has stopped, or nil.
func (j *Journal) Err() error {
	if j == nil || j.ctx.Err() == nil {
		return nil
	}
	return context.Cause(j.ctx)
}

// Stats are a journal's totals, for monitoring.
type Stats struct {
	LiveBytes, LogBytes  int64  // of the entries, and of the records that a replay would read
	BlobBytes            int64  // see CountBlobs
	Records, Compactions uint64 // since Open
	Full                 bool   // the disk has no room for new messages
}

// Stats returns the current totals.
func (j *Journal) Stats() Stats {
	j.mu.Lock()
	defer j.mu.Unlock()
	t, c := &j.table, &j.compactor
	return Stats{t.live, t.span(), c.blobs, j.sealed, c.runs, c.short(t)}
}
