package topics

import (
	"crypto/hmac"
	"crypto/sha256"
	"maps"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const signatureSize = 16

// terms are the content of a ticket. The times are Unix milliseconds.
type terms struct {
	Serial  uint64 `json:"serial"` // random, and the same for all tickets of a subscription
	Start   uint64 `json:"start"`  // the ticket covers the messages after this position
	Issued  int64  `json:"issued"` // by the queue owner's clock
	Expires int64  `json:"-"`      // when the subscriber's token does; 0 without one
	Owed    bool   `json:"-"`      // the subscriber may lack retained messages
}

// sign returns a ticket that only this consumer can use, and only with this standing.
func (t terms) sign(secret []byte, consumer, standing string) []byte {
	content := journal.Encoder{}.Uint(t.Serial).Uint(t.Start).Int(t.Issued).Int(t.Expires).Flags(t.Owed)
	mac := hmac.New(sha256.New, secret)
	mac.Write(journal.Encoder{}.Bytes(content).Strings(consumer, standing))
	return append(content, mac.Sum(nil)[:signatureSize]...)
}

func readTicket(ticket, secret []byte, consumer, standing string) (t terms, genuine bool) {
	d := journal.NewDecoder(ticket)
	t.Serial = d.Uint()
	t.Start = d.Uint()
	t.Issued = d.Int()
	t.Expires = d.Int()
	d.Flags(&t.Owed)
	return t, hmac.Equal(ticket, t.sign(secret, consumer, standing))
}

// voidedTickets remembers serials for at least one period. A ticket that outlasts that was issued for a token that is
// still valid, or the rules of that time refuse it. It is safe for concurrent use.
type voidedTickets struct {
	mu       sync.Mutex
	serials  map[uint64]time.Time
	prunedAt time.Time
}

func (v *voidedTickets) add(serial uint64, period time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.serials == nil {
		v.serials = map[uint64]time.Time{}
	}
	if time.Since(v.prunedAt) > period {
		v.prunedAt = time.Now()
		maps.DeleteFunc(v.serials, func(_ uint64, at time.Time) bool { return time.Since(at) > period })
	}
	v.serials[serial] = time.Now()
}

func (v *voidedTickets) has(serial uint64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	_, found := v.serials[serial]
	return found
}
