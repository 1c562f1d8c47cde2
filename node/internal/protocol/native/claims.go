package native

import (
	"container/list"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	maxClaims = 16_384 // of all clients together
	claimTime = time.Hour
)

// A claimKey names a delivery. Its number is unique, because each consumer begins at a random one.
type claimKey struct {
	runtime address.Address
	user    string
	number  uint64
}

type keptClaim struct {
	broker.Claim
	key     claimKey
	expires time.Time
}

// lostJobs remembers the jobs that were taken from a silent client. It may only have been blocked or cut off, and may
// still finish them. It is safe for concurrent use, and the zero value is ready.
type lostJobs struct {
	mu     sync.Mutex
	byKey  map[claimKey]*list.Element
	claims list.List // of keptClaim, oldest first
	expiry *time.Timer
}

func (l *lostJobs) add(key claimKey, claim broker.Claim) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byKey == nil {
		l.byKey = map[claimKey]*list.Element{}
		l.expiry = time.AfterFunc(claimTime, l.expire)
	}
	l.byKey[key] = l.claims.PushBack(keptClaim{claim, key, time.Now().Add(claimTime)})
	if l.claims.Len() > maxClaims {
		l.remove(l.claims.Front())
	}
}

// take removes and returns a claim, or returns the zero Claim.
func (l *lostJobs) take(key claimKey) broker.Claim {
	l.mu.Lock()
	defer l.mu.Unlock()
	element := l.byKey[key]
	if element == nil {
		return broker.Claim{}
	}
	return l.remove(element)
}

func (l *lostJobs) remove(element *list.Element) broker.Claim {
	kept := l.claims.Remove(element).(keptClaim)
	delete(l.byKey, kept.key)
	return kept.Claim
}

func (l *lostJobs) expire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.claims.Len() > 0 {
		left := time.Until(l.claims.Front().Value.(keptClaim).expires)
		if left > 0 {
			l.expiry.Reset(left)
			return
		}
		l.remove(l.claims.Front())
	}
	l.byKey = nil
}

func newClaimKey(runtime address.Address, user *destinations.User, number uint64) claimKey {
	return claimKey{runtime, user.ID(), number}
}

// holds reports whether the client's consumer at an address has an unsettled job with this number.
func (c *client) holds(to string, number uint64) bool {
	cons := c.consumers[to]
	if cons == nil || cons.session == nil {
		return false
	}
	cons.session.mu.Lock()
	defer cons.session.mu.Unlock()
	return cons.session.pending[number] != nil
}

// acceptLate serves an accept for a delivery that no consumer of the client holds any more. A return ends the claim
// too, or resumeJobs could give the client a job that it will never settle again.
func (l *lostJobs) acceptLate(r *request, c *client) {
	if r.Do != "accept" && r.Do != "return" || r.Delivery == 0 || r.login == nil {
		return
	}
	if c != nil && c.holds(r.To, r.Delivery) { // an ordinary result does not take the lock that all clients share
		return
	}
	claim := l.take(newClaimKey(r.runtime, r.login.User(), r.Delivery))
	if r.Do == "accept" {
		claim.Accept()
	}
}

// resumeJobs gives a new consumer the jobs that its client still runs, unless other consumers have them. A claim that
// fails is kept, because the client may still finish first.
func (l *lostJobs) resumeJobs(r *request, cons *consumer) {
	for _, number := range r.Running[:min(len(r.Running), maxWindow)] {
		key := newClaimKey(r.runtime, r.login.User(), number)
		claim := l.take(key)
		if d := claim.Resume(cons.source); d != nil {
			cons.session.adopt(number, d)
		} else if claim != (broker.Claim{}) {
			l.add(key, claim)
		}
	}
}

// Withdraw forgets a delivery that an earlier consumer has accepted late, unless the client has it already. A peer node
// gets it anyway, because it has counted it against its credit.
func (s *sessionSender) Withdraw(d *broker.Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.unsent, func(number uint64) bool { return s.pending[number] == d })
	if i < 0 || s.pull != nil {
		return
	}
	delete(s.pending, s.unsent[i])
	s.unsent = slices.Delete(s.unsent, i, i+1)
	if len(s.unsent) == 0 {
		s.isolation.stopTimer()
	}
	s.isolation.noteSettled()
	s.send()
	s.grantLater()
}

// adopt takes over a delivery that an earlier consumer has sent.
func (s *sessionSender) adopt(number uint64, d *broker.Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cons.lease.startHolding()
	s.pending[number] = d
	s.sent.count(d.Message, 1)
}
