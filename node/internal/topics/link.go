package topics

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// A link is a mirror's connection to one queue owner. Nothing is lost on it until it ends.
type link struct {
	mirror *Mirror
	peer   *mesh.Peer
	number uint64
	ctx    context.Context
	cancel context.CancelFunc

	// Only the inbox uses these.
	applied int // bytes that the outlet has not been told of
	offset  clockOffset

	mu        sync.Mutex
	lastCall  uint64
	waiting   map[uint64]chan result
	byFilter  map[filter]*replica
	byHistory map[uint64]*replica
}

type filter struct {
	name    string
	pattern bool
}

// A replica is this node's copy of a history.
type replica struct {
	filter   filter
	hold     *broker.Hold // through which the messages are added
	history  uint64       // the owner's ID; 0 until the owner has begun to copy it
	users    int          // subscriptions, including those that are being opened
	fetching sync.Mutex   // so that subscribers who return together fetch each message once
}

type result struct {
	reply
	messages []*broker.Message
}

func newLink(m *Mirror, peer *mesh.Peer, number uint64) *link {
	l := &link{
		mirror: m, peer: peer, number: number, waiting: map[uint64]chan result{},
		byFilter: map[filter]*replica{}, byHistory: map[uint64]*replica{},
	}
	l.ctx, l.cancel = context.WithCancel(m.ctx)
	return l
}

// tell does not block, and does not take mu.
func (l *link) tell(c call) {
	if l.ctx.Err() == nil {
		c.Link = l.number
		l.mirror.network.sendCall(l.peer, c)
	}
}

func (l *link) ask(c call) (result, error) {
	answered := make(chan result, 1)
	l.mu.Lock()
	l.lastCall++
	c.ID = l.lastCall
	l.waiting[c.ID] = answered
	l.tell(c) // under the lock, so that the first call arrives first
	l.mu.Unlock()
	select {
	case r := <-answered:
		return r, nil
	case <-l.ctx.Done():
		return result{}, errLinkEnded
	}
}

func (l *link) open(r Request) (*Subscription, error) {
	copied, hold, err := l.use(&r)
	if err != nil {
		return nil, err
	}
	answer, err := l.ask(call{Open: &r})
	if err == nil && answer.Opening == nil {
		err = ErrElsewhere
	}
	if err != nil {
		l.release(copied, hold)
		return nil, err
	}
	s := &Subscription{
		Hold: hold, Retained: answer.messages, opening: *answer.Opening, consumer: r.Consumer, lost: l.ctx.Done(),
	}
	s.void = func() { l.tell(call{Void: s.Terms.Serial}) }
	s.end = func(absence broker.Absence) {
		keep := max(time.Until(absence.Since.Add(absence.For)), 0)
		l.tell(call{Leave: &leave{needOf(s.History, hold.Progress()), s.Terms.Serial, keep}})
		l.release(copied, hold)
	}
	hold.MoveTo(s.start(&r))
	l.fetch(copied, s)
	return s, nil
}

// use returns a filter's replica, and a hold that keeps what arrives before the owner's answer.
func (l *link) use(r *Request) (*replica, *broker.Hold, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() != nil {
		return nil, nil, errLinkEnded
	}
	hold, err := l.mirror.broker.HoldHistory(r.Filter, r.Pattern, r.User)
	if err != nil {
		return nil, nil, err
	}
	f := filter{r.Filter, r.Pattern}
	copied := l.byFilter[f]
	if copied == nil {
		copied = &replica{filter: f}
		copied.hold, _ = l.mirror.broker.HoldHistory(r.Filter, r.Pattern, r.User) // the history exists
		l.byFilter[f] = copied
	}
	copied.users++
	return copied, hold, nil
}

func (l *link) release(copied *replica, hold *broker.Hold) {
	l.mu.Lock()
	defer l.mu.Unlock()
	hold.Release()
	copied.users--
	if copied.users == 0 {
		copied.hold.Release()
		delete(l.byFilter, copied.filter)
		delete(l.byHistory, copied.history)
	}
}

// fetch gets the older messages that a subscriber needs. If some are gone, its subscription reports the loss.
func (l *link) fetch(copied *replica, s *Subscription) {
	if last, _ := s.Hold.Lacking(); last == 0 {
		return
	}
	copied.fetching.Lock()
	defer copied.fetching.Unlock()
	for through, has := s.Hold.Lacking(); through > has.After; {
		answer, _ := l.ask(call{Fetch: &fetch{needOf(s.History, has), through}})
		if len(answer.messages) == 0 { // they are gone, or the link has ended
			return
		}
		for i := len(answer.At); i < len(answer.messages); i++ { // an owner of 0.9.0 skips none, and names none
			answer.At = append(answer.At, through-uint64(i))
		}
		copied.hold.AddOlder(answer.At, answer.messages)
		through = slices.Min(answer.At) - 1
	}
}

func (l *link) endSubscriptions() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, copied := range l.byFilter {
		copied.hold.EndSubscriptions()
	}
}

// apply takes a batch from the outlet.
func (l *link) apply(batch []byte) {
	d := journal.NewDecoder(batch)
	if d.Uint() != l.number {
		return
	}
	l.offset.measure(time.UnixMilli(d.Int()))
	var m *broker.Message
	for d.More() && l.ctx.Err() == nil {
		switch d.Uint() {
		case joinedRecord:
			l.join(d)
		case messageRecord:
			history := d.Uint()
			m = readMessage(d, l.offset)
			l.append(history, m)
		case againRecord:
			l.append(d.Uint(), m)
		case replyRecord:
			l.takeReply(d)
		default:
			l.cancel()
		}
	}
	l.applied += len(batch)
	if l.applied >= window/4 {
		l.tell(call{Applied: l.applied})
		l.applied = 0
	}
}

func (l *link) join(d *journal.Decoder) {
	history := d.Uint()
	head := d.Uint()
	var f filter
	d.Flags(&f.pattern)
	d.Strings(&f.name)
	l.mu.Lock()
	defer l.mu.Unlock()
	copied := l.byFilter[f]
	if copied == nil {
		return
	}
	delete(l.byHistory, copied.history)
	copied.history = history
	l.byHistory[history] = copied
	copied.hold.Mirror(head, func(p broker.Progress) { l.tell(call{Need: new(needOf(history, p))}) })
}

func (l *link) append(history uint64, m *broker.Message) {
	l.mu.Lock()
	copied := l.byHistory[history]
	l.mu.Unlock()
	if copied != nil {
		copied.hold.Append(m)
	}
}

func (l *link) takeReply(d *journal.Decoder) {
	id := d.Uint()
	var r result
	d.Require(json.Unmarshal(d.Bytes(), &r.reply) == nil)
	for range d.Count() {
		r.messages = append(r.messages, readMessage(d, l.offset))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if answered := l.waiting[id]; answered != nil {
		answered <- r
		delete(l.waiting, id)
	}
}
