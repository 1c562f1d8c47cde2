package native

import (
	"crypto/sha256"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	maxStoredIDs = 65_536 // of all clients together
	// Recovered IDs are kept separately for this long, or the first client to reconnect could evict those of the
	// others.
	recoveredIDTime = 10 * time.Minute
	maxRecoveredIDs = 2 * maxStoredIDs
)

// A requestKey is the hash of a client's runtime ID and request ID.
type requestKey [16]byte

func keyOf(id string) requestKey {
	sum := sha256.Sum256([]byte(id))
	return requestKey(sum[:])
}

// requestIDs stores the IDs of recent sends on a durable node, so that a repeat after a restart is recognized.
type requestIDs struct {
	journal *journal.Journal
	ticket  journal.Ticket // needs no admission: each ID belongs to an admitted send, and their number is bounded

	mu        sync.Mutex
	recent    []*journal.Entry // the oldest first
	recovered map[requestKey]*journal.Entry
	until     time.Time // when recovered is dropped
}

// recoverRequestIDs loads the stored request IDs. It returns nil on a node without a journal.
func recoverRequestIDs(a *journal.Admission) *requestIDs {
	j := a.Journal()
	if j == nil {
		return nil
	}
	ids := &requestIDs{
		journal: j, ticket: a.Accepted(), recovered: map[requestKey]*journal.Entry{},
		until: time.Now().Add(recoveredIDTime),
	}
	entries := j.Recovered(journal.RequestID)
	for i, e := range entries {
		var key requestKey
		copy(key[:], e.Data())
		if len(entries)-i > maxRecoveredIDs || ids.recovered[key] != nil {
			j.Delete(e)
		} else {
			ids.recovered[key] = e
		}
	}
	return ids
}

// storedEarlier reports whether a send was stored before the restart.
func (ids *requestIDs) storedEarlier(key requestKey) bool {
	ids.mu.Lock()
	defer ids.mu.Unlock()
	return ids.recovered[key] != nil
}

func (ids *requestIDs) add(key requestKey) *journal.Entry {
	ids.mu.Lock()
	defer ids.mu.Unlock()
	if len(ids.recent) == maxStoredIDs {
		ids.journal.Delete(ids.recent[0])
		ids.recent[0] = nil
		ids.recent = ids.recent[1:]
		ids.expireRecovered()
	}
	e := ids.ticket.Add(journal.RequestID, key[:])
	ids.recent = append(ids.recent, e)
	return e
}

func (ids *requestIDs) expireRecovered() {
	if ids.recovered != nil && time.Now().After(ids.until) {
		for _, e := range ids.recovered {
			ids.journal.Delete(e)
		}
		ids.recovered = nil
	}
}
