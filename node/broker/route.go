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

// A route lists the subscriptions that one message to a topic reaches, each once.
type route struct {
	targets  []target
	settings *Settings // the topic's settings; nil if the broker was never configured
	filtered bool      // a subscriber's selector rejected the message

	sets        []*bindingSet // scratch space: the binding sets whose filter matched
	overlapping []*activeBinding
}

// A target is a subscription on a route, with the bindings that matched the message.
type target struct {
	*activeBinding // the oldest matching binding; the message counts against its quota
	matched        []*Binding
	// assured means that the subscription may not lose the message. Its capacity is checked before the publisher is
	// accepted, so a limit that refuses publishers must not drop the message afterwards.
	assured bool
}

var routePool = sync.Pool{New: func() any { return &route{} }}

// newRoute finds the subscriptions of a topic that accept m, or all its subscriptions if m is nil. The caller must hold
// the broker's lock, and must free the route.
func newRoute(b *Memory, p *addressState, m *Message) *route {
	r := routePool.Get().(*route)
	r.settings = b.addresses.topicSettings(p)
	r.sets = b.index.match(r.sets, p.Destination, b.syntax())
	for _, set := range r.sets {
		for _, x := range set.members {
			switch {
			case !x.permits(&p.Destination, b):
			case m != nil && x.NoLocal != "" && x.NoLocal == m.Origin:
			case m != nil && !x.Selector.Matches(m):
				r.filtered = r.filtered || !x.monitor()
			case len(r.sets) > 1 && x.queue.bindings.count() > 1:
				r.overlapping = append(r.overlapping, x)
			default:
				r.targets = append(r.targets, target{activeBinding: x, matched: x.alone[:]})
			}
		}
	}
	r.mergeOverlapping()
	return r
}

// mergeOverlapping adds one target for each queue that may have matched more than once.
func (r *route) mergeOverlapping() {
	slices.SortFunc(r.overlapping, func(a, b *activeBinding) int {
		return cmp.Or(cmp.Compare(a.queue.serial, b.queue.serial), cmp.Compare(a.serial, b.serial))
	})
	for i, x := range r.overlapping {
		if i > 0 && r.overlapping[i-1].queue == x.queue {
			last := &r.targets[len(r.targets)-1]
			last.matched = append(last.matched, &x.Binding)
		} else {
			r.targets = append(r.targets, target{activeBinding: x, matched: x.alone[:]})
		}
	}
}

func (r *route) free() {
	clear(r.targets)
	clear(r.sets)
	clear(r.overlapping)
	*r = route{targets: r.targets[:0], sets: r.sets[:0], overlapping: r.overlapping[:0]}
	routePool.Put(r)
}

// keeps reports whether any subscription would keep a QoS 1 message. A subscription to all topics (see monitor) does
// not count, because it must not decide whether a bare name is a queue or a topic.
func (r *route) keeps() bool {
	return slices.ContainsFunc(r.targets, func(t target) bool {
		if len(t.matched) == 1 && t.monitor() {
			return false
		}
		t.queue.mu.Lock()
		defer t.queue.mu.Unlock()
		return t.queue.keeps(1, t.matched)
	})
}

// monitor reports whether the binding's filter is a single wildcard, as used to monitor all topics.
func (b *Binding) monitor() bool { return b.Pattern && len(b.Filter) == 1 }

// fanOut offers a message to every subscription on the route. A full subscription that is not assured loses the message
// without affecting the others. If no subscription takes the message and the memory budget was a cause, fanOut returns
// that error so that the publisher is refused.
func (r *route) fanOut(b *Memory, m *Message, body *sharedBody, how sendKind) error {
	var refusal error
	var short []*queue
	kept := m.Retain || isEvent(m, b.syntax()) // a subscription that misses an event gets a notice instead
	for _, t := range r.targets {
		switch err := t.offer(m, r.settings, body, how); {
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
	if len(r.sets) == 0 && !m.Retain {
		b.Drops.Add(drops.NoSubscribers, m.To.Name, 1)
	}
	return nil
}

// Abandoned reports whether d is an auto-created topic on which no subscription would keep a message.
func (b *Memory) Abandoned(d address.Destination) bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	p := b.addresses.find(d)
	if p == nil || !p.disposable() || p.queue != nil {
		return false
	}
	r := newRoute(b, p, nil)
	defer r.free()
	return !r.keeps()
}

// Abandoned is Memory.Abandoned for any Broker. It returns false if b has no such method.
func Abandoned(b Broker, d address.Destination) bool {
	x, ok := b.(interface {
		Abandoned(address.Destination) bool
	})
	return ok && x.Abandoned(d)
}
