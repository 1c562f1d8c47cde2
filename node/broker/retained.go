package broker

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// retainedMessage is the message that a topic gives to new subscribers.
type retainedMessage struct {
	*Message
	share *sharedBody
	usage *journal.Usage // the sender's storage usage
	entry *journal.Entry
	node  *trieNode[retainedMessage] // nil for a temporary topic, which no filter finds

	version uint64 // of the index, once the message was set
}

func (r *retainedMessage) release(res *resources) {
	if r.Message != nil {
		r.share.release(res)
		r.usage.Release(r.quotaSize())
	}
}

// retainedIndex finds retained messages by filter.
type retainedIndex struct {
	mu    sync.RWMutex // guards the index and addressState.retained; taken after the broker's lock
	names trie[retainedMessage]
	count int

	version uint64 // how often a message was set
}

func (ix *retainedIndex) size() int {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	return ix.count
}

func (ix *retainedIndex) currentVersion() uint64 {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	return ix.version
}

// of returns a topic's retained message, if any.
func (ix *retainedIndex) of(addr *addressState) *Message {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	if addr.retained == nil {
		return nil
	}
	return addr.retained.Message
}

// match returns the unexpired messages that a filter matches, in the order of their topics.
func (ix *retainedIndex) match(filter string, pattern bool, s address.Syntax) (found []*Message) {
	now := time.Now()
	take := func(r *retainedMessage) {
		if !r.expired(now) && (!pattern || s.Match(filter, r.To.Name)) {
			found = append(found, r.Message)
		}
	}
	one := string([]byte{s.One})
	many := string([]byte{s.Any})
	var walk func(n *trieNode[retainedMessage], words []string)
	walk = func(n *trieNode[retainedMessage], words []string) {
		switch {
		case n == nil:
		case len(words) == 0:
			if n.value != nil {
				take(n.value)
			}
		case pattern && words[0] == many:
			n.each(take)
		case pattern && words[0] == one:
			for child := n.firstChild; child != nil; child = child.next {
				walk(child, words[1:])
			}
		default:
			walk(ix.names.child(n, words[0]), words[1:])
		}
	}
	ix.mu.RLock()
	walk(&ix.names.root, s.Split(filter))
	ix.mu.RUnlock()
	slices.SortFunc(found, func(a, b *Message) int { return cmp.Compare(a.To.Name, b.To.Name) })
	return found
}

// Retained implements Broker.
func (b *Memory) Retained(filter string, pattern bool) []*Message {
	ts := b.tables()
	return ts.retained.match(filter, pattern, ts.syntax)
}

// set makes m the topic's retained message, and charges body to the memory budget. A message with an empty body clears
// the retained message.
func (ix *retainedIndex) set(res *resources, addr *addressState, m *Message, body *sharedBody, force bool) error {
	if len(m.Body) == 0 {
		ix.remove(res, addr)
		return nil
	}
	ix.mu.Lock()
	defer ix.mu.Unlock()
	cost := m.cost() + indexCost(addr.Name, res.syntax)
	r := addr.retained
	// A retained message that no subscription still holds can always be replaced by one that is no larger.
	force = force || r != nil && r.share.cost >= cost && r.share.holders.Load() == 1
	admission := &res.admission
	quotaKey := journal.QuotaKey{User: m.User}
	ticket, err := admission.Admit(journal.Request{ // the publishRequest has checked the quota and the disk
		Kind: budget.Retained, Memory: cost, Held: max(budget.Idle, admission.Quotas.Used(quotaKey, nil)),
		BeyondBudget: force,
	})
	if err != nil {
		return err
	}
	body.kind = budget.Retained
	body.cost = cost
	if r == nil {
		r = &retainedMessage{}
		if !addr.Temporary {
			r.node = ix.names.insert(res.syntax.Split(addr.Name))
			r.node.value = r
		}
		addr.retained = r
		ix.count++
	}
	r.release(res)
	ix.version++
	r.version = ix.version
	r.Message = m
	r.share = body.hold()
	r.usage = admission.Quotas.Charge(quotaKey, m.quotaSize(), r.usage)
	if res.journal != nil {
		res.journal.Delete(r.entry)
		recordRetained(ticket, addr)
	}
	return nil
}

// remove removes a topic's retained message, and reports whether it had one.
func (ix *retainedIndex) remove(res *resources, addr *addressState) bool {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	r := addr.retained
	if r == nil {
		return false
	}
	if r.node != nil {
		ix.names.remove(r.node)
	}
	res.journal.Delete(r.entry)
	r.release(res)
	addr.retained = nil
	ix.count--
	return true
}

// unexpired returns a topic's retained message, if any, and drops an expired one. It needs the broker's write lock.
func (ix *retainedIndex) unexpired(res *resources, addr *addressState, now time.Time) *retainedMessage {
	if addr == nil {
		return nil
	}
	if addr.retained != nil && addr.retained.expired(now) {
		ix.remove(res, addr)
		res.drops.Add(drops.Expired, addr.Name, 1)
	}
	return addr.retained
}

// AddAsOfNow implements Queue.
func (q *queue) AddAsOfNow() func(*Message, Binding) {
	version := q.tables.retained.currentVersion()
	return func(m *Message, binding Binding) { q.addAsOf(version, m, binding) }
}

// Add implements Queue.
func (q *queue) Add(m *Message, binding Binding) { q.addAsOf(math.MaxUint64, m, binding) }

// addAsOf is Add, but skips a message that was retained after this version of the index.
func (q *queue) addAsOf(version uint64, m *Message, binding Binding) {
	ts := q.tables
	// The write lock holds publishers back, so a newer message cannot overtake the retained one.
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.journal.Hold()
	defer ts.journal.Release()
	addr := ts.addresses.find(m.To)
	var body *sharedBody
	if m.Stored {
		r := ts.retained.unexpired(ts.resources, addr, time.Now())
		if r == nil || r.version > version {
			return
		}
		stored := *r.Message
		stored.Stored = true
		m = &stored
		body = r.share
	}
	if !binding.permits(&m.To, ts.syntax) || !binding.Selector.Matches(m) {
		return
	}
	t := target{activeBinding: q.bindings.find(binding.Filter), matched: []*Binding{&binding}}
	settings := ts.addresses.topicSettings(addr)
	if t.activeBinding == nil {
		t.activeBinding = newActiveBinding(q, binding)
		settings = nil
	}
	match := &topicMatch{settings: settings, retained: ts.retained.size()}
	defer match.flush()
	if err := t.offer(m, match, body, replayedRetained); err != nil {
		q.countDrop(dropReason(err), m)
	}
}
