package roomlog

import (
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// tombstoneCheck is the check value of a tombstone, an empty log that marks its room as permanently deleted. No secret
// produces this value.
const tombstoneCheck = "deleted"

// Delete removes the log of a request's room, whatever its secret. If q.ID is set, only the log with that ID is
// removed. A tombstone stays.
func (s *Store) Delete(q *roomwire.LogRequest) roomwire.LogAnswer {
	return s.removeIf(q.Room, func(x summary) bool { return !x.tombstone && (q.ID == 0 || q.ID == x.ID) })
}

// AllowReuse lets a room have a log again after DeletePermanently.
func (s *Store) AllowReuse(room string) roomwire.LogAnswer {
	return s.removeIf(room, func(x summary) bool { return x.tombstone })
}

func (s *Store) removeIf(room string, matches func(summary) bool) roomwire.LogAnswer {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.answer(s.log(room), room)
	at := s.index.find(room)
	if at == nil {
		return a
	}
	if x := at.head(); matches(x) {
		s.removeAndScrub(at)
		a = s.answer(nil, room)
		a.Deleted = true
	} else if !x.tombstone {
		x.fill(&a.Info)
	}
	return a
}

// removeAndScrub deletes a log on request. Its bytes leave the disk as soon as those of an erased entry.
func (s *Store) removeAndScrub(at *slot) {
	s.storage.journal.Hold()
	defer s.storage.journal.Release()
	if !at.head().tombstone {
		s.storage.erasures.note(&s.storage, at.log == nil || at.log.inBlobs > 0)
	}
	s.remove(at)
}

// remove deletes a log. It reads nothing from the disk, even for an offloaded log.
func (s *Store) remove(at *slot) {
	room := at.room
	j := s.storage.journal
	if l := at.log; l != nil {
		l.delete()
		delete(s.active, l)
	} else {
		x := at.head()
		j.Hold()
		defer j.Release()
		x.count(&s.storage, -1)
		at.chargeSummary(&s.storage, -1)
		j.Delete(at.summary)
		s.storage.blobs.Discard(x.blob)
		if !x.tombstone {
			s.storage.report(room, true)
		}
	}
	s.outlines.drop(room)
	s.index.remove(room)
	s.waits.wake(room)
}

// DeletePermanently removes a room's log and refuses all later requests about it. The room need not have a log, since
// copies of an earlier one may still exist. The tombstone counts against the user's quota.
func (s *Store) DeletePermanently(room, user string) (roomwire.LogAnswer, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.answer(nil, room)
	old := s.index.find(room)
	cost := split(user, len(room)+blockOverhead, 0)
	switch {
	case old == nil:
		if _, err := s.storage.begin(logCost, 0, cost, false); err != nil {
			return a, err
		}
	case old.head().tombstone:
		return a, nil
	default: // this frees space, so no limit applies
		s.storage.journal.Hold()
		s.removeAndScrub(old)
		a.Deleted = true
	}
	defer s.storage.journal.Release()
	l := newLog(&s.storage, room, tombstoneCheck)
	l.tombstone = true
	l.whole = true
	l.written = time.Now()
	l.snapshot.byQuota = cost
	s.storage.charge(cost, 1)
	l.beginRun()
	l.save()
	l.use()
	s.index.add(room).log = l
	s.waits.wake(room)
	return a, nil
}
