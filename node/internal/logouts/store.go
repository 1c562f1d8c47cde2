package logouts

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const entrySize = 32 // in the journal, without the user

// A Store makes logouts on the node that owns the queues, and keeps them in its journal. It is safe for concurrent use.
type Store struct {
	table     *Table
	admission *journal.Admission

	mu     sync.Mutex
	stored map[string]record // empty on a node in memory
}

type record struct {
	entry *journal.Entry
	at    time.Time
}

// Open applies the stored logouts on all nodes. The caller runs Run.
func Open(t *Table, admission *journal.Admission) (*Store, error) {
	s := &Store{table: t, admission: admission, stored: map[string]record{}}
	for _, e := range admission.Journal().Recovered(journal.Logout) {
		var user string
		d := e.Fields()
		d.Strings(&user)
		at := d.Time()
		if d.Require(user != ""); d.Err() != nil {
			return nil, fmt.Errorf("%w: a logout: %v", journal.ErrDamaged, d.Err())
		}
		s.stored[user] = record{e, at}
		t.add(user, at)
	}
	for user, at := range t.known.All() { // with those that an earlier owner could not store
		t.share(user, at)
	}
	if t.setOwner(true); len(s.stored) > 0 {
		t.flush()
	}
	return s, nil
}

// Durable reports whether logouts outlast a restart.
func (s *Store) Durable() bool { return s.admission.Journal() != nil }

// LogOut returns when no node admits the user's earlier tokens, and a new token will be accepted. After ErrOldNode
// nothing has changed. After another error the logout is in force, but may not be stored: a full disk is no reason to
// leave a user logged in.
func (s *Store) LogOut(user string) error {
	t := s.table
	if t.anyPeer("") {
		return ErrOldNode
	}
	s.mu.Lock()
	at := t.known.Next(user)
	t.add(user, at)
	t.share(user, at)
	err := s.save(user, at)
	s.mu.Unlock()
	if t.flush(); err == nil {
		err = s.admission.Journal().Sync()
	}
	time.Sleep(min(time.Until(auth.ValidFrom(at)), maxWait))
	return err
}

// maxWait exceeds the clock skew that auth allows for. Only a clock that was set back leads to more.
const maxWait = 7 * time.Second

// save may use the disk's reserve, and counts against nobody's quota. mu is held.
func (s *Store) save(user string, at time.Time) error {
	old := s.stored[user]
	if !s.Durable() || !at.After(old.at) {
		return nil
	}
	ticket, err := s.admission.Admit(journal.Request{Disk: entrySize + len(user), Reserve: true})
	if err == nil {
		s.stored[user] = record{ticket.Set(old.entry, journal.Logout, journal.Encoder(nil).Strings(user).Time(at)), at}
	}
	return err
}

// Run keeps the journal in step with the table until ctx ends.
func (s *Store) Run(ctx context.Context) {
	defer s.table.setOwner(false)
	for ticks := time.Tick(sweepInterval); ; {
		s.reconcile()
		select {
		case <-ticks:
		case <-ctx.Done():
			return
		}
	}
}

// reconcile stores the logouts that found no room, and deletes those that have expired. Deleting comes last, because
// the markers must be stored in their place.
func (s *Store) reconcile() {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.table.known.All()
	for user, at := range known {
		if s.save(user, at) != nil {
			return // until the next time
		}
	}
	for user, r := range s.stored {
		if known[user].IsZero() {
			s.admission.Journal().Delete(r.entry)
			delete(s.stored, user)
		}
	}
}
