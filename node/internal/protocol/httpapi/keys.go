package httpapi

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	keyHeader      = "Idempotency-Key"
	replayedHeader = "Idempotent-Replayed"

	keyLifetime = 24 * time.Hour
	keyCost     = 512 // bytes per key, plus the user and the response, which a durable node holds twice
	maxKept     = 256 << 10
)

type hash [16]byte

// These responses answer a repeated call whose original response is not available.
var (
	interrupted = problem{
		Code: "interrupted", Maybe: true,
		Text: "the first call with this " + keyHeader + " was cut short, so its outcome is unknown",
	}.response(409)
	notKept = problem{
		Code: "too-big", Maybe: true,
		Text: "the first call with this " + keyHeader + " was served, but its response was too large to keep",
	}.response(409)
)

// An outcome is what the node remembers of a call with an Idempotency-Key.
type outcome struct {
	id      hash // of the user and the key
	digest  hash // of the call
	user    string
	expires time.Time
	result  *response     // nil after done if the call had no effect
	done    chan struct{} // closed when the call has ended
	stored  *journal.Entry
}

func (o *outcome) cost() int { return keyCost + 2*(len(o.user)+len(o.result.body)) }

func (o *outcome) quotaKey() journal.QuotaKey { return journal.QuotaKey{User: o.user} }

// encode returns the journal entry (docs/internals/data-format.md).
func (o *outcome) encode(r *response) []byte {
	e := journal.Encoder(nil).Strings(string(o.id[:]), string(o.digest[:]), o.user).Time(o.expires)
	return e.Uint(uint64(r.status)).Strings(r.contentType, string(r.body))
}

func decodeOutcome(e *journal.Entry) (*outcome, error) {
	o := &outcome{stored: e, result: &response{}, done: make(chan struct{})}
	d := e.Fields()
	var id, digest, body string
	d.Strings(&id, &digest, &o.user)
	o.expires = d.Time()
	o.result.status = int(d.Uint())
	d.Strings(&o.result.contentType, &body)
	o.result.body = []byte(body)
	d.Require(copy(o.id[:], id)+copy(o.digest[:], digest) == 2*len(o.id))
	d.Require(o.result.status >= 200 && o.result.status < 600)
	close(o.done)
	return o, d.Err()
}

// A keyTable ensures that a user's calls with the same Idempotency-Key take effect only once.
type keyTable struct {
	admission *journal.Admission
	journal   *journal.Journal // nil in memory
	memory    *budget.Budget

	mu       sync.Mutex
	closed   bool
	outcomes map[hash]*outcome
	finished shares
}

func newKeyTable(a *journal.Admission, memory *budget.Budget) (*keyTable, error) {
	j := a.Journal()
	t := &keyTable{admission: a, journal: j, memory: memory, outcomes: map[hash]*outcome{}}
	for _, e := range j.Recovered(journal.APICall) {
		o, err := decodeOutcome(e)
		if err != nil {
			t.close()
			return nil, fmt.Errorf("%w: an %s: %v", journal.ErrDamaged, keyHeader, err)
		}
		o.expires = a.Clock.Deadline(o.expires, o.expires.Add(-keyLifetime))
		t.outcomes[o.id] = o
		t.keep(o)
	}
	return t, nil
}

// once calls run, unless a call with the same key has had an effect. A repeat waits for a call that is in progress.
func (t *keyTable) once(c *call, run func() *response) *response {
	user := c.caller.login.User().ID()
	o := &outcome{id: t.identify(user, c), digest: c.digest(), user: user, done: make(chan struct{})}
	o.expires = time.Now().Add(keyLifetime)
	for first := t.claim(o); first != o; first = t.claim(o) {
		if first.digest != o.digest {
			return failure(422, "bad-option", "key-reused", "this %s was used for a different call", keyHeader)
		}
		select {
		case <-first.done:
		case <-c.request.Context().Done():
			return problem{Code: "aborted", Text: "the first call is still in progress", Maybe: true}.response(409)
		}
		if first.result != nil {
			replay := *first.result
			if replay.status == 503 { // a 503 invites more retries, which would get the same result
				replay = *interrupted
			}
			replay.replayed = true
			return &replay
		}
	}
	defer t.finish(o)
	result := t.begin(o, c)
	if result == nil {
		result = run()
	}
	t.settle(o, result, c.route)
	return result
}

// identify returns the ID of a call's key. A key that release 0.3.0 stored with its quotes keeps that ID until it
// expires. stored(0.3.0)
func (t *keyTable) identify(user string, c *call) hash {
	idOf := func(key string) hash {
		sum := sha256.Sum256(fmt.Appendf(nil, "%q%s", user, key))
		return hash(sum[:])
	}
	if written := c.request.Header.Get(keyHeader); written != c.key {
		t.mu.Lock()
		defer t.mu.Unlock()
		if id := idOf(written); t.outcomes[id] != nil {
			return id
		}
	}
	return idOf(c.key)
}

// claim registers o unless its key is taken, and returns the outcome that holds the key.
func (t *keyTable) claim(o *outcome) *outcome {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.outcomes[o.id] == nil {
		t.outcomes[o.id] = o
	}
	return t.outcomes[o.id]
}

// begin ensures that a durable node stores the key before the call takes effect or, for an atomic route, together with
// the effect. It returns a refusal, or nil.
func (t *keyTable) begin(o *outcome, c *call) *response {
	j := t.journal
	if j == nil {
		return nil
	}
	// For an atomic call, the send itself decides whether the disk is too full, because the message may be a reply that
	// is not stored.
	reserve := c.route.atomic || c.route.removes()
	ticket, err := t.admission.Admit(journal.Request{QuotaKey: o.quotaKey(), Disk: keyCost, Reserve: reserve})
	switch {
	case err != nil && c.route.endsAccess(): // proceed: a repeated logout is better than none
	case err != nil:
		return refused(503, problem{Reason: "disk-full", Text: "the node has no disk space for the " + keyHeader})
	case c.route.atomic:
		c.record = func(r *response) func() {
			o.stored = ticket.Add(journal.APICall, o.encode(r))
			return func() { j.Delete(o.stored) }
		}
	default:
		o.stored = ticket.Add(journal.APICall, o.encode(interrupted))
		if j.Sync() != nil {
			return unavailable("the node's storage has failed")
		}
	}
	return nil
}

// settle keeps the response, or frees the key if the call had no effect.
func (t *keyTable) settle(o *outcome, r *response, route *route) {
	switch {
	case !r.tookEffect():
	case len(r.body) > min(maxKept, cacheLimit(t.memory)/8):
		o.result = notKept
	default:
		o.result = &response{status: r.status, contentType: r.contentType, body: slices.Clone(r.body)}
	}
	switch j := t.journal; {
	case o.stored == nil || route.atomic && !r.failedWithEffect:
		return
	case route.atomic: // the send is in doubt, so the response stored with the message is wrong or gone
		j.Hold()
		j.Delete(o.stored)
		o.stored = t.admission.Accepted().Add(journal.APICall, o.encode(o.result))
		j.Release()
	case o.result == nil:
		j.Delete(o.stored)
	default:
		request := journal.Request{QuotaKey: o.quotaKey(), Disk: len(o.result.body), Reserve: route.removes()}
		if ticket, err := t.admission.Admit(request); err == nil {
			ticket.Set(o.stored, journal.APICall, o.encode(o.result))
		}
	}
	_ = t.journal.Sync() // if it fails, a repeat learns that the outcome is unknown
}

func (t *keyTable) finish(o *outcome) {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(o.done)
	if o.result == nil || t.closed {
		delete(t.outcomes, o.id)
	} else {
		t.keep(o)
	}
}

// keep adds a finished outcome to the cache. It evicts outcomes of the user who holds the most bytes, so that a busy
// user does not push out the keys of others. t.mu must be held.
func (t *keyTable) keep(o *outcome) {
	t.finished.add(o)
	t.memory.Charge(budget.API, o.cost())
	for t.finished.cost > cacheLimit(t.memory) {
		t.forget(t.finished.takeFromLargest())
	}
}

func (t *keyTable) forget(o *outcome) {
	delete(t.outcomes, o.id)
	t.memory.Release(budget.API, o.cost())
	t.journal.Delete(o.stored)
}

func (t *keyTable) sweep(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, o := range t.finished.takeExpired(now) {
		t.forget(o)
	}
}

// awaitCalls waits up to limit for the calls in progress to store their outcomes or free their keys.
func (t *keyTable) awaitCalls(limit time.Duration) {
	t.mu.Lock()
	outcomes := slices.Collect(maps.Values(t.outcomes))
	t.mu.Unlock()
	late := time.After(limit)
	for _, o := range outcomes {
		select {
		case <-o.done:
		case <-late:
			return
		}
	}
}

// close releases the table's memory. The stored keys remain for the next owner of the queues.
func (t *keyTable) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.memory.Release(budget.API, t.finished.cost)
	t.closed = true
	t.finished = shares{}
}
