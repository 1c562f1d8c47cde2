package roomlog

import (
	"errors"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	maxUploads    = 8 // of one log
	uploadTimeout = 2 * time.Minute
)

// A snapshot replaces the entries up to an index. Its ID is 0 if the log has none.
type snapshot struct {
	id, index uint64
	size      int
	parts     []block
	checked   bool    // its sender vouches that it is equivalent to the entries that it replaces
	byQuota   charges // during an upload, only the increase over what was paid before
}

func (x *snapshot) charge() int {
	return x.size + (x.size+roomwire.SnapshotPart-1)/roomwire.SnapshotPart*blockOverhead
}

func (x *snapshot) setCharges(s *storage, byQuota charges) {
	s.charge(x.byQuota, -1)
	s.charge(byQuota, 1)
	x.byQuota = byQuota
}

func (x *snapshot) drop(s *storage) {
	x.setCharges(s, nil)
	for i := range x.parts {
		s.drop(&x.parts[i])
	}
}

// An upload is a snapshot whose parts have not all arrived. The received parts are in the journal, but no log refers to
// them, so a restart drops them.
type upload struct {
	snapshot
	continued time.Time
	movedAt   func() time.Time // see WatchUpload; may be nil
}

// stalled reports whether neither a part has arrived, nor the sender's socket has moved, for uploadTimeout.
func (u *upload) stalled(now time.Time) bool {
	return now.Sub(u.continued) > uploadTimeout && (u.movedAt == nil || now.Sub(u.movedAt()) > uploadTimeout)
}

// WatchUpload keeps a request's unfinished upload while its sender's socket moves a backlog, because one part can take
// minutes on a slow link. movedAt returns when the socket last did.
func (s *Store) WatchUpload(q *roomwire.LogRequest, movedAt func() time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.index.find(q.Room)
	if at == nil || at.log == nil {
		return
	}
	if u := at.log.uploads[q.Snapshot]; u != nil {
		u.movedAt = movedAt
	}
}

func (u *upload) received() int { return min(len(u.parts)*roomwire.SnapshotPart, u.size) }

// wants reports whether the request's snapshot may still replace the log's current one.
func (l *log) wants(q *roomwire.LogRequest) bool {
	if q.Index == 0 || q.Index < l.start {
		return false
	} else if q.NewCheck != nil { // later entries would have the old secret
		return q.Index == l.end
	}
	return q.Rewrite || q.Index > l.snapshot.index
}

// mayReplace reports whether the sender of a snapshot could also erase all that the log has. Later entries count too,
// because nobody can erase them once the log has a snapshot.
func (l *log) mayReplace(by Eraser) bool {
	if by.Manages {
		return true
	}
	if l.snapshot.id != 0 && !by.isAuthorOf(&l.snapshot.parts[0]) {
		return false
	}
	for i := range l.batches {
		if b := &l.batches[i]; !by.isAuthorOf(&b.block) && b.visible(l.start, b.end()) > 0 {
			return false
		}
	}
	return true
}

// upload stores one part of a snapshot that the log wants, and returns the offset of the next part that it needs.
func (l *log) upload(q *roomwire.LogRequest, user string, part []byte, r destinations.RoomLog) (next int, err error) {
	u := l.uploads[q.Snapshot]
	s := l.storage
	switch {
	case u == nil && len(l.uploads) >= maxUploads && q.Size > len(part):
		return 0, ErrBusy
	case u == nil:
		u = &upload{snapshot: snapshot{id: q.Snapshot, index: q.Index, size: q.Size, checked: q.Checked}}
	case u.index != q.Index || u.size != q.Size || u.parts[0].user != user:
		return 0, errors.New("another snapshot has this ID")
	}
	u.continued = time.Now()
	if q.Offset != u.received() {
		return u.received(), nil
	}
	byQuota, ticket, err := l.admit(u, q, user, len(part), r)
	if err != nil {
		l.dropUploads(func(other *upload) bool { return other == u })
		return 0, err
	}
	defer s.journal.Release()
	if q.Offset+len(part) == u.size && l.lacks(u.index) {
		if len(u.parts) == 0 { // the upload is not in l.uploads, so nothing else would drop it
			u.drop(s)
		}
		return 0, &notCopied{l, u.index, u.size <= l.size()}
	}
	u.parts = append(u.parts, s.add(ticket, blockValue{fields: encodePart(l.entry.ID(), user), data: part}, user))
	if u.received() == u.size {
		u.setCharges(s, byQuota)
		l.replace(u, q)
	} else if l.uploads == nil {
		l.uploads = map[uint64]*upload{u.id: u}
	} else {
		l.uploads[u.id] = u
	}
	return u.received(), nil
}

// admit checks the limits, reserves the sender's quota, and returns the charges for the finished snapshot. A snapshot
// that frees space and adds nothing is exempt from the limits; otherwise a full log could never shrink. On success, the
// caller must release the journal.
func (l *log) admit(
	u *upload, q *roomwire.LogRequest, user string, part int, r destinations.RoomLog,
) (charges, journal.Ticket, error) {
	growth := u.size - l.snapshot.size
	paid := charges{}
	paid.add(l.snapshot.byQuota)
	for i := 0; i < len(l.batches) && l.batches[i].end() <= u.index; i++ {
		growth -= l.batches[i].charge()
		paid.add(l.batches[i].byQuota())
	}
	if growth > 0 && growth > r.MaxBytes-l.size() {
		return nil, journal.Ticket{}, l.fullError(growth, r)
	}
	byQuota := divide(q, user, u.charge(), paid)
	more := charges{}
	if growth > 0 || q.Added > 0 {
		for p, bytes := range byQuota {
			more[p] = max(bytes-paid[p], 0)
		}
	}
	u.setCharges(l.storage, nil)
	ticket, err := l.storage.begin(part, l.size(), more, growth <= 0)
	if err == nil {
		u.setCharges(l.storage, more)
	}
	return byQuota, ticket, err
}

func (l *log) replace(u *upload, q *roomwire.LogRequest) {
	delete(l.uploads, u.id)
	l.dropUploads(func(other *upload) bool { return q.Rewrite || other.index <= u.index })
	if q.Rewrite { // readers must start again, and snapshots of what they had read must fail
		l.runs = []run{{id: randomID()}}
		l.running = true
		l.recent.clear(l.storage)
		l.storage.report(l.room, false)
	}
	if q.NewCheck != nil {
		l.check = *q.NewCheck
	}
	l.storage.erasures.noteDeferred(l.storage)
	l.snapshot.drop(l.storage)
	l.snapshot = u.snapshot
	l.written = time.Now()
	l.cut(u.index)
	l.save()
}

func (l *log) dropUploads(obsolete func(*upload) bool) {
	for id, u := range l.uploads {
		if obsolete(u) {
			u.drop(l.storage)
			delete(l.uploads, id)
		}
	}
}
