package roomlog

import (
	"iter"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// A Description is what is known of a log without reading it.
type Description struct {
	Room                      string
	ID                        uint64
	Entries                   int // the number of entries after the snapshot
	EntryBytes, SnapshotBytes int
	Written                   time.Time
	Secret                    bool
}

func (d Description) fill(info *roomwire.LogSummary) {
	info.ID = d.ID
	info.Entries = d.Entries
	info.EntryBytes = d.EntryBytes
	info.SnapshotBytes = d.SnapshotBytes
}

// List yields, in order, the logs whose room names begin with prefix, sort after the given name, and pass match. It
// reads nothing from the disk. match may be nil. Both match and the loop's body run without the Store's lock.
func (s *Store) List(prefix, after string, match func(room string) bool) iter.Seq[Description] {
	return func(yield func(Description) bool) {
		for room := range s.rooms(prefix, after) {
			if match == nil || match(room) {
				if d, ok := s.describe(room); ok && !yield(d) {
					return
				}
			}
		}
	}
}

// rooms yields room names in the same order as List. It holds the lock only while it copies up to leafSize names.
func (s *Store) rooms(prefix, after string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for from, names := max(prefix, after+"\x00"), make([]string, 0, leafSize); ; names = names[:0] {
			s.mu.Lock()
			for at := range s.index.from(from) {
				if len(names) == leafSize || !strings.HasPrefix(at.room, prefix) {
					break
				}
				names = append(names, at.room)
			}
			s.mu.Unlock()
			for _, room := range names {
				if !yield(room) {
					return
				}
			}
			if len(names) < leafSize {
				return
			}
			from = names[leafSize-1] + "\x00"
		}
	}
}

func (s *Store) describe(room string) (Description, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, _ := s.retain(room)
	if at == nil {
		return Description{}, false
	}
	x := at.head()
	return x.Description, !x.tombstone
}

func (l *log) describe() Description {
	if l.excerptOf != nil {
		return *l.excerptOf
	}
	return Description{l.room, l.id, int(l.entries()), l.entryBytes, l.snapshot.size, l.written, l.check != ""}
}
