package conservationtest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

// never is a delay or a time to live that outlasts the test.
const never = time.Hour

// A message is one send that the node has confirmed.
type message struct {
	id       string
	size     int
	priority int
	colour   string // the header that selectors test
	group    string
	delay    time.Duration
	ttl      time.Duration

	began, confirmed time.Time
}

func (m *message) body() string { return m.id + " " + strings.Repeat(m.id[len(m.id)-1:], m.size) }

// An entry is a message in one pool. The model knows what must happen to it, and what the node may decide.
type entry struct {
	*message
	place    int      // in the order of arrival
	origin   *pool    // of a dead letter
	immortal bool     // it has been a dead letter, so it has no expiry and no delay
	optional bool     // it may be gone: expired, purged, or dropped by a configured limit
	doomed   bool     // it may be in the dead-letter queue instead, or waiting for room there
	unsorted bool     // its place is unknown
	attempts int      // at most
	reasons  []string // one of which it carries as a dead letter

	returned bool // in this session, so it comes again after those that were prefetched
	inFlight bool // an MQTT session may have sent it, and then repeats it first, expired or not
}

// certain reports whether the entry must be in its pool.
func (e *entry) certain() bool { return !e.optional && !e.doomed }

func (e *entry) due() bool { return e.immortal || e.delay < never }

func (e *entry) doom(reason string) { e.doomed, e.reasons = true, append(e.reasons, reason) }

// A pool is a queue or a durable subscription.
type pool struct {
	name     string // of the queue, or of the subscription and its client
	topic    string // of a subscription
	protocol string // of a subscription
	colour   string // that a subscription selects; empty means all
	limit    int    // maxMessages; 0 means that none is configured
	refuses  bool   // at its limit a subscription refuses the publisher, in place of dropping
	attempts int    // maxDeliveryAttempts; -1 is unlimited

	entries []*entry
	places  int
	session *session
}

func (p *pool) String() string { return p.name }

func (p *pool) add(e *entry) {
	p.places++
	e.place, p.entries = p.places, append(p.entries, e)
	if p.session != nil {
		p.session.expose(e)
	}
}

func (p *pool) remove(e *entry) {
	p.entries = slices.DeleteFunc(p.entries, func(other *entry) bool { return other == e })
}

func (p *pool) count(match func(*entry) bool) (n int) {
	for _, e := range p.entries {
		if match(e) {
			n++
		}
	}
	return n
}

// fail counts an attempt that may have failed.
func (p *pool) fail(e *entry, reason string) {
	if e.attempts++; p.attempts > 0 && e.attempts >= p.attempts {
		e.doom(reason)
	}
}

// A model holds every confirmed message that has not been accounted for.
type model struct {
	queues, subscriptions []*pool
	dead                  *pool
	tally                 map[string]int
}

func (m *model) sources() []*pool { return slices.Concat(m.queues, m.subscriptions) }
func (m *model) pools() []*pool   { return append(m.sources(), m.dead) }

// route adds a confirmed message to a queue, or to the subscriptions of a topic.
func (m *model) route(to string, sent *message) {
	dropped, kept := false, false
	for _, p := range m.sources() {
		if p.name != to && (p.topic != to || !selects(p.colour, sent)) {
			continue
		}
		full := p.topic != "" && !p.refuses && p.limit > 0 && len(p.entries) >= p.limit
		p.add(&entry{message: sent, optional: full || sent.ttl > 0 && sent.ttl < never, unsorted: sent.delay > 0})
		m.tally["routed"]++
		dropped, kept = dropped || full, kept || !full
	}
	if dropped && kept {
		m.tally["passed a full subscription"]++
	}
}

// mayRefuse reports whether a configured limit could refuse one of count further messages.
func (m *model) mayRefuse(to string, count int) bool {
	return slices.ContainsFunc(m.sources(), func(p *pool) bool {
		return (p.name == to || p.topic == to && p.refuses) && p.limit > 0 && len(p.entries)+count > p.limit
	})
}

func selects(colour string, m *message) bool { return colour == "" || colour == m.colour }

// identify returns the entry that a pool has shown. A dead letter that is seen for the first time moves there.
func (m *model) identify(p *pool, d *testclient.Delivery) *entry {
	id, _, _ := strings.Cut(d.Body, " ")
	origin := m.originOf(d)
	if (p == m.dead) != (origin != nil) {
		panic(fmt.Sprintf("%s in %s has the original-queue %q", id, p, d.Headers["original-queue"]))
	}
	e := find(p, id, origin)
	if e == nil && origin != nil {
		e = m.bury(origin, id, d.Headers["dead-letter-reason"])
	}
	switch {
	case e == nil:
		panic(fmt.Sprintf("%s has %s, which was never routed to it, or was acknowledged or purged", p, id))
	case d.Body != e.body() || d.Headers["colour"] != e.colour:
		panic(fmt.Sprintf("%s in %s has changed", id, p))
	case d.Expires && e.immortal:
		panic(fmt.Sprintf("%s in %s has been a dead letter, and still has an expiry", id, p))
	}
	return e
}

func (m *model) originOf(d *testclient.Delivery) *pool {
	for _, p := range m.sources() {
		if strings.Contains(d.Headers["original-queue"], p.name) {
			return p
		}
	}
	return nil
}

func find(p *pool, id string, origin *pool) *entry {
	if i := slices.IndexFunc(p.entries, func(e *entry) bool { return e.id == id && e.origin == origin }); i >= 0 {
		return p.entries[i]
	}
	return nil
}

func (m *model) bury(from *pool, id, reason string) *entry {
	e := find(from, id, nil)
	switch {
	case e == nil:
		return nil
	case !e.doomed:
		panic(fmt.Sprintf("%s of %s is a dead letter (%q), but has not failed for good", id, from, reason))
	case !slices.ContainsFunc(e.reasons, func(want string) bool { return strings.Contains(reason, want) }):
		panic(fmt.Sprintf("the dead letter %s of %s has the reason %q, not one of %q", id, from, reason, e.reasons))
	}
	from.remove(e)
	letter := &entry{message: e.message, origin: from, immortal: true, unsorted: true}
	m.dead.add(letter)
	m.tally["dead letters"]++
	return letter
}

// revive returns a dead letter to the end of the pool where it failed.
func (m *model) revive(letter *entry) {
	m.dead.remove(letter)
	letter.origin.add(&entry{message: letter.message, immortal: true, unsorted: letter.delay > 0})
	m.tally["requeued"]++
}

// disagreement compares the number of messages that the node reports for each pool with the model.
func (m *model) disagreement(counts map[*pool]int) string {
	total, owed, doomed := 0, 0, 0
	for _, p := range m.pools() {
		least, most := p.count((*entry).certain), len(p.entries)
		if p == m.dead { // the last
			most += doomed
		}
		if n := counts[p]; n < least {
			return fmt.Sprintf("LOST: %s holds %d messages, and must hold at least %d", p, n, least)
		} else if n > most {
			return fmt.Sprintf("%s holds %d messages, and can hold at most %d", p, n, most)
		}
		total, owed = total+counts[p], owed+p.count(func(e *entry) bool { return !e.optional })
		doomed += p.count(func(e *entry) bool { return e.doomed })
	}
	if total < owed {
		return fmt.Sprintf("LOST: the queues and dead letters are %d messages, and must be at least %d", total, owed)
	}
	return ""
}

// learn forgets the optional entries of pools that have no room in their count for them.
func (m *model) learn(counts map[*pool]int) {
	for _, p := range m.sources() {
		if counts[p] == p.count((*entry).certain) {
			before := len(p.entries)
			p.entries = slices.DeleteFunc(p.entries, func(e *entry) bool { return e.optional && !e.doomed })
			m.tally["expired or over a limit"] += before - len(p.entries)
		}
	}
}
