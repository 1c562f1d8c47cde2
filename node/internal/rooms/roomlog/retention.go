package roomlog

import (
	"context"
	"errors"
	"time"

	"github.com/hyroute/hyroute/node/destinations"
)

const retentionSweep = time.Minute // each use of a log also applies its retention

// tooOld reports whether t is more than the log's maxAge and a further extra time ago.
func (s *storage) tooOld(r destinations.RoomLog, t time.Time, extra time.Duration) bool {
	return r.MaxAge > 0 && s.clock.Since(t)-extra >= r.MaxAge
}

// fits reports whether an offloaded log need not be trimmed for its size.
func (x summary) fits(r destinations.RoomLog) bool {
	return !r.Trim || x.whole || x.SnapshotBytes > 0 || x.EntryBytes <= r.MaxBytes
}

// hasExpired reports whether the first of the log's batches must be trimmed for its age.
func (l *log) hasExpired(r destinations.RoomLog) bool {
	return l.trimmable(r) && len(l.batches) > 0 && l.storage.tooOld(r, l.batches[0].time, 0)
}

// retain applies the retention to a room's log, as far as that is possible without reading the disk. at is nil if the
// room has no log afterwards. trim reports that an offloaded log must be loaded to be trimmed.
func (s *Store) retain(room string) (at *slot, trim bool) {
	at = s.index.find(room)
	r := s.retention(room)
	var expired bool
	switch {
	case at == nil || r.MaxAge == 0 && !r.Trim:
	case at.log != nil:
		start := at.log.start
		expired = !at.log.retain(r)
		if at.log.start > start {
			s.waits.wake(room)
		}
	default:
		expired, trim = readSummary(at.summary.Fields()).due(&s.storage, r)
	}
	if expired {
		s.storage.journal.Hold()
		defer s.storage.journal.Release()
		s.storage.erasures.noteDeferred(&s.storage)
		s.remove(at)
		return nil, false
	}
	return at, trim
}

// sweepRetention applies the retention to all logs periodically, and when the disk is full, until ctx ends.
func (s *Store) sweepRetention(ctx context.Context) {
	for tick := time.Tick(retentionSweep); ; {
		select {
		case <-tick:
		case <-s.sweepNow:
		case <-ctx.Done():
			return
		}
		silent := false
		for room := range s.rooms("", "") {
			s.mu.Lock()
			if _, trim := s.retain(room); trim && !silent {
				silent = errors.Is(s.trimOffloaded(room, (*log).sparse), ErrUnavailable)
			}
			s.mu.Unlock()
			if ctx.Err() != nil {
				return
			}
		}
	}
}

// trimOffloaded trims an offloaded log by changing only its summary, which works on a full disk. If wasteful then
// holds, the log returns to the journal, and later gets a smaller blob.
func (s *Store) trimOffloaded(room string, wasteful func(*log) bool) error {
	l, err := s.loader.load(room)
	if l == nil {
		return err
	}
	defer s.loader.unload(l)
	if at, _ := s.retain(room); at == nil || !wasteful(l) {
		return nil
	}
	return s.loader.change(func() error {
		if l.lacks(0) {
			return &notCopied{log: l, frees: true}
		} else if l.offloaded != nil {
			s.storage.journal.Hold()
			defer s.storage.journal.Release()
			l.save()
		}
		return nil
	})
}

// shedTrimmed discards the blob of a room's log if that has trimmed entries, which no scrub would remove from it.
func (s *Store) shedTrimmed(room string) error {
	at := s.index.find(room)
	switch {
	case at == nil:
		return nil
	case at.log != nil && !at.log.hasTrimmedInBlob():
		return nil
	case at.log == nil && (at.head().start == 0 || at.head().SnapshotBytes > 0):
		return nil
	}
	return s.trimOffloaded(room, (*log).hasTrimmedInBlob)
}

func (l *log) hasTrimmedInBlob() bool {
	return l.offloaded != nil && len(l.batches) > 0 && l.snapshot.id == 0 && l.batches[0].offset > l.offloaded.headerSize
}
