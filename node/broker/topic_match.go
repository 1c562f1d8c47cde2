package broker

import (
	"cmp"
	"errors"
	"slices"
	"sync"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/runtime/address"
)

// A topicMatch lists the subscriptions that one message to a topic reaches, each once.
type topicMatch struct {
	targets  []target
	settings *Settings // the topic's settings; nil if the broker was never configured
	filtered bool      // a subscriber's selector rejected the message
	flushers []Flusher // of the consumers that have got the message
	retained int       // for the replay of a retained message: how many there are
	mirrored bool      // the queue owner has accepted the message already

	histories []*history // of the filters that matched

	sets        []*bindingSet // scratch space: the binding sets whose filter matched
	overlapping []*activeBinding
}

// A target is a subscription in a topicMatch, with the bindings that matched the message.
type target struct {
	*activeBinding // the oldest matching binding; the message counts against its limits
	matched        []*Binding
	// guaranteed means that the subscription may not lose the message. Its capacity is checked before the publisher is
	// accepted, so a limit that refuses publishers must not drop the message afterwards.
	guaranteed bool
}

var matchPool = sync.Pool{New: func() any { return &topicMatch{} }}

// matchTopic finds the subscriptions of a topic that accept m, or all its subscriptions if m is nil. The caller must
// hold the broker's lock, and must free the result.
func (ts *tables) matchTopic(addr *addressState, m *Message) *topicMatch {
	match := matchPool.Get().(*topicMatch)
	match.settings = ts.addresses.topicSettings(addr)
	match.sets = ts.index.match(match.sets, addr.Destination, ts.syntax)
	for _, set := range match.sets {
		match.addTargets(set, &addr.Destination, m, ts.syntax)
	}
	match.mergeOverlapping()
	return match
}

func (match *topicMatch) addTargets(set *bindingSet, topic *address.Destination, m *Message, syntax address.Syntax) {
	if set.history != nil && !topic.Temporary {
		match.histories = append(match.histories, set.history)
	}
	for _, binding := range set.members {
		switch {
		case !binding.permits(topic, syntax):
			binding.queue.losses.denied(binding.Guard, topic, syntax)
		case m != nil && binding.NoLocal != "" && binding.NoLocal == m.Origin:
		case m != nil && !binding.Selector.Matches(m):
			match.filtered = match.filtered || !binding.monitors()
		case len(match.sets) > 1 && binding.queue.bindings.count() > 1:
			match.overlapping = append(match.overlapping, binding)
		default:
			match.targets = append(match.targets, target{activeBinding: binding, matched: binding.alone[:]})
		}
	}
}

// mergeOverlapping adds one target for each queue that may have matched more than once.
func (match *topicMatch) mergeOverlapping() {
	slices.SortFunc(match.overlapping, func(a, b *activeBinding) int {
		return cmp.Or(cmp.Compare(a.queue.serial, b.queue.serial), cmp.Compare(a.serial, b.serial))
	})
	for i, binding := range match.overlapping {
		if i > 0 && match.overlapping[i-1].queue == binding.queue {
			last := &match.targets[len(match.targets)-1]
			last.matched = append(last.matched, &binding.Binding)
		} else {
			match.targets = append(match.targets, target{activeBinding: binding, matched: binding.alone[:]})
		}
	}
}

func (match *topicMatch) free() {
	clear(match.targets)
	clear(match.sets)
	clear(match.overlapping)
	clear(match.histories)
	*match = topicMatch{
		targets: match.targets[:0], sets: match.sets[:0], overlapping: match.overlapping[:0],
		histories: match.histories[:0],
	}
	matchPool.Put(match)
}

// keeps reports whether any subscription would keep a QoS 1 message. One that only monitors does not count, because it
// must not decide whether a bare name is a queue or a topic.
func (match *topicMatch) keeps() bool {
	if slices.ContainsFunc(match.histories, (*history).keeps) {
		return true
	}
	return slices.ContainsFunc(match.targets, func(t target) bool {
		if len(t.matched) == 1 && t.monitors() {
			return false
		}
		t.queue.mu.Lock()
		defer t.queue.mu.Unlock()
		return t.queue.keeps(1, t.matched)
	})
}

// monitors reports whether the binding is an observer's, or its filter is the single wildcard that matches all topics.
func (b *Binding) monitors() bool { return b.Observer || b.Pattern && len(b.Filter) == 1 }

// fanOut offers a message to every target. A full subscription that is not guaranteed loses the message
// without affecting the others. If no subscription takes the message and the memory budget was a cause, fanOut returns
// that error so that the publisher is refused. The histories must be locked.
func (match *topicMatch) fanOut(res *resources, m *Message, body *sharedBody, how sendKind) error {
	var refusal error
	var short []*queue
	kept := m.Retain || isEvent(m, res.syntax) // a subscription that misses an event gets a notice instead
	kept = kept || match.mirrored
	defer match.flush()
	var absent []*target
	for i := range match.targets {
		t := &match.targets[i]
		if t.queue.cursor.isBehind() {
			continue
		}
		if t.queue.absence.active.Load() { // it has no say in whether the publisher is refused
			absent = append(absent, t)
			continue
		}
		switch err := t.offer(m, match, body, how); {
		case err == nil:
			kept = true
		case errors.Is(err, budget.ErrExceeded):
			refusal = err
			short = append(short, t.queue)
		default:
			t.queue.countDrop(dropReason(err), m)
		}
	}
	if refusal != nil && !kept {
		return refusal
	}
	for _, q := range short {
		q.countDrop(drops.MemoryLimit, m)
	}
	for _, t := range absent {
		if err := t.offer(m, match, body, how); err != nil {
			t.queue.countDrop(dropReason(err), m)
		}
	}
	for _, h := range match.histories {
		h.add(m, match.settings)
	}
	if len(match.sets) == 0 && !m.Retain {
		res.drops.Add(drops.NoSubscribers, m.To.Name, 1)
	}
	return nil
}

// A Flusher sends what the receivers of several consumers have queued.
type Flusher interface {
	// Flush follows each Deliver, or all those for one published message. It must not block or call the broker.
	Flush()
}

// flushLater calls f when the message has reached all subscriptions, or at once if match is nil.
func (match *topicMatch) flushLater(f Flusher) {
	if match == nil {
		f.Flush()
	} else if !slices.Contains(match.flushers, f) {
		match.flushers = append(match.flushers, f)
	}
}

func (match *topicMatch) flush() {
	for _, f := range match.flushers {
		f.Flush()
	}
}

// Abandoned reports whether d is an auto-created topic on which no subscription would keep a message.
func (b *Memory) Abandoned(d address.Destination) bool {
	ts := b.tables()
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	addr := ts.addresses.find(d)
	if addr == nil || !addr.autoCreated() || addr.queue != nil {
		return false
	}
	match := ts.matchTopic(addr, nil)
	defer match.free()
	return !match.keeps()
}
