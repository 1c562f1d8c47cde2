package broker

import (
	"math"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/jobblame"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// A Position records how far a queue has been browsed, as the last sequence number read for each priority. The zero
// value is the start. A Position stays valid as messages are added and removed.
type Position [MaxPriority + 1]uint64

// pageBytes is the size at which a result of Page ends.
const pageBytes = 256 << 10

// Page implements Queue.
func (q *queue) Page(at *Position, s *Selector, limit int) ([]*Message, error) {
	return q.page(at, s, limit, math.MaxUint64)
}

// page is Page for the messages with numbers up to last.
func (q *queue) page(at *Position, s *Selector, limit int, last uint64) (page []*Message, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	o := ConsumerOptions{Selector: s}
	for size := 0; len(page) < limit && size < pageBytes; {
		d, err := at.read(q, &o, last)
		if d == nil {
			return page, err
		}
		page = append(page, d.Message)
		size += d.Message.size()
	}
	return page, nil
}

// Browse implements Queue. It reads the whole backlog into memory; BrowsePages does not.
func (q *queue) Browse() (all []*Message) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.expiry.sweep(time.Now())
	all, _ = q.first(math.MaxInt, math.MaxInt) // fails only if the journal has stopped, which Sync reports
	return all
}

// first returns up to count waiting messages. If the queue has paged-out messages, first also stops once the messages
// total that many bytes.
func (q *queue) first(count, bytes int) ([]*Message, error) {
	all := []*Message{}
	at := new(Position)
	last := q.lastNumber
	paged := q.pager.pageCount() > 0
	for len(all) < count && (bytes > 0 || !paged) {
		d, err := at.read(q, &ConsumerOptions{}, last)
		if d == nil {
			return all, err
		}
		all = append(all, d.Message)
		bytes -= d.Message.size()
	}
	return all, nil
}

// BrowsePages implements Queue. It skips messages that arrive meanwhile, so it terminates however fast they arrive.
func (q *queue) BrowsePages(s *Selector, limit int, visit func([]*Message) error) error {
	q.mu.Lock()
	last := q.lastNumber
	q.mu.Unlock()
	for at := new(Position); ; {
		page, err := q.page(at, s, limit, last)
		if err != nil || len(page) == 0 {
			return err
		}
		if err := visit(page); err != nil {
			return err
		}
	}
}

// read advances to the next message that the reader wants, among those with numbers up to last. It returns nil at the
// end. The queue's lock must be held, and read may release it temporarily.
func (at *Position) read(q *queue, o *ConsumerOptions, last uint64) (*Delivery, error) {
	for {
		switch d, end := at.seek(q, o); {
		case end:
			return nil, nil
		case d == nil:
			q.yield()
		case d.number > last:
			at[d.Message.Priority()] = math.MaxUint64
		case d.page == nil:
			return d, nil
		default:
			if err := q.loader.load(d, false); err != nil {
				return nil, err
			}
		}
	}
}

// seek advances to the next message that the reader wants, or up to a placeholder, and returns it. After skipping
// scanStep messages it returns nil and false, so that the caller can yield the lock.
func (at *Position) seek(q *queue, o *ConsumerOptions) (found *Delivery, end bool) {
	for range scanStep {
		d := q.backlog.firstUnread(at)
		if d == nil || d.page != nil {
			return d, d == nil
		}
		at[d.Message.Priority()] = d.number
		if o.wants(d) && (d.Message.Expires.IsZero() || !d.Message.expired(time.Now())) {
			return d, false
		}
	}
	return nil, false
}

// next returns the first unread message of a list, or other if that comes earlier.
func (at *Position) next(l *priorityList, other *Delivery) *Delivery {
	for s := l.used; s != 0; s = s.rest() {
		if d := l.level(s.highest()).after(at[s.highest()]); d != nil && (other == nil || deliveryOrder(d, other) < 0) {
			return d
		}
	}
	return other
}

// A browser is a Consumer that leaves messages in the queue. The queue's lock guards it.
type browser struct {
	queue    *queue
	receiver Receiver // nil while suspended
	options  ConsumerOptions
	at       Position
	credit   int
	reading  int // the number of calls of read in progress
	closed   bool
}

// A browserSet holds a queue's browsers.
type browserSet struct {
	q   *queue
	all []*browser
}

func newBrowserSet(q *queue) browserSet { return browserSet{q: q} }

func (bs *browserSet) count() int { return len(bs.all) }

func (bs *browserSet) add(r Receiver, o ConsumerOptions) (Consumer, error) {
	bs.q.mu.Lock()
	defer bs.q.mu.Unlock()
	if bs.q.deleted {
		return nil, ErrNoAddress
	}
	request := journal.Request{Kind: budget.Clients, Memory: o.cost(), Held: bs.count() * o.cost()}
	if _, err := bs.q.resources.admission.Admit(request); err != nil {
		return nil, err
	}
	b := &browser{queue: bs.q, receiver: r, options: o}
	bs.all = append(bs.all, b)
	return b, nil
}

func (bs *browserSet) notify() {
	for _, b := range bs.all {
		b.notify()
	}
}

func (bs *browserSet) remove(b *browser) {
	if i := slices.Index(bs.all, b); i >= 0 {
		bs.all = slices.Delete(bs.all, i, i+1)
		b.end()
	}
}

func (bs *browserSet) end() {
	for _, b := range bs.all {
		b.end()
		NotifyEnd(b.receiver, ErrNoAddress)
	}
	bs.all = nil
}

// step delivers as far as credit allows. done is false if step interrupted a long search, or stopped at the returned
// placeholder.
func (b *browser) step() (placeholder *Delivery, done bool) {
	for ; b.credit > 0 && !b.options.revoked(); b.credit-- {
		d, end := b.at.seek(b.queue, &b.options)
		if d == nil || d.page != nil {
			return d, end
		}
		b.receiver.Deliver(&Delivery{
			Message: d.Message, Matched: d.Matched, Attempt: d.Attempt + 1, Again: d.Again, Giver: b,
		})
	}
	return nil, true
}

// read delivers as far as credit allows, releasing the queue's lock between steps.
func (b *browser) read() {
	b.reading++
	for placeholder, done := b.step(); !done; placeholder, done = b.step() {
		if placeholder == nil {
			b.queue.yield()
		} else if b.queue.loader.load(placeholder, false) != nil {
			break
		}
	}
	b.reading--
}

// notify delivers new arrivals without releasing the queue's lock. A goroutine continues any long search or disk read.
func (b *browser) notify() {
	if b.reading > 0 {
		return
	}
	_, done := b.step()
	if done {
		return
	}
	b.reading++
	go func() {
		b.queue.mu.Lock()
		defer b.queue.mu.Unlock()
		b.reading--
		b.read()
	}()
}

// Settle implements Giver. A browsed message has nothing to settle.
func (*browser) Settle(*Delivery, Outcome) {}

// Grant implements Consumer.
func (b *browser) Grant(deliveries int) {
	b.queue.mu.Lock()
	defer b.queue.mu.Unlock()
	if !b.closed && b.receiver != nil && deliveries > 0 {
		b.credit += deliveries
		b.notify()
	}
}

// Revoke implements Consumer.
func (b *browser) Revoke(deliveries int) int {
	b.queue.mu.Lock()
	defer b.queue.mu.Unlock()
	taken := min(max(deliveries, 0), b.credit)
	b.credit -= taken
	return taken
}

// Drain implements Consumer.
func (b *browser) Drain() (unused int) {
	b.queue.mu.Lock()
	defer b.queue.mu.Unlock()
	b.read()
	unused = b.credit
	b.credit = 0
	return unused
}

// Suspend implements Consumer.
func (b *browser) Suspend() { b.Resume(nil) }

// Resume implements Consumer.
func (b *browser) Resume(r Receiver) {
	b.queue.mu.Lock()
	defer b.queue.mu.Unlock()
	b.receiver = r
	b.credit = 0
}

// Close implements Consumer.
func (b *browser) Close() {
	b.queue.mu.Lock()
	defer b.queue.mu.Unlock()
	b.queue.browsers.remove(b)
}

// A browser holds no messages and loses none, so the remaining methods of Consumer have nothing more to do.

func (b *browser) Retire()                                       { b.Suspend() }
func (b *browser) CloseWithBlame(func(*Delivery) jobblame.Blame) { b.Close() }
func (*browser) GiveBack([]*Delivery)                            {}
func (*browser) Reclaim(func(uint64) bool)                       {}
func (*browser) Losses() *Losses                                 { return nil }
func (*browser) HasLossAhead() bool                              { return false }
func (*browser) ReachedRevision() uint64                         { return 0 }

func (b *browser) end() {
	b.closed = true
	b.credit = 0
	b.queue.resources.budget.Release(budget.Clients, b.options.cost())
}
