package broker

import (
	"cmp"
	"container/heap"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/drops"
)

// clockCheck is the longest time that a schedule's timer runs. Delivery times follow the wall clock, which may be
// adjusted meanwhile.
const clockCheck = time.Minute

// DeliveryTime returns the Message.DeliverAt for a delay in milliseconds from now, rounded up.
func DeliveryTime(delay int64) int64 {
	if delay <= 0 {
		return 0
	}
	return time.Now().UnixMilli() + min(delay, 1<<52) + 1
}

func (m *Message) delayed() bool { return m.DeliverAt != 0 && m.DeliverAt > time.Now().UnixMilli() }

// A schedule holds a queue's delayed messages. They count against the queue's limits, and join the end of the queue
// when they are due. Beyond the window they are paged out, in pages sorted by due time. The queue's lock guards the
// schedule.
type schedule struct {
	q        *queue
	pending  dueHeap[*Delivery]
	pageable int // the size of the pending messages that could be paged out
	pages    dueHeap[*page]
	open     *page // the page that was appended to last
	pagedOut int
	timer    *time.Timer
}

func newSchedule(q *queue) schedule { return schedule{q: q} }

// A dueTime orders delayed messages.
type dueTime struct {
	at     int64
	number uint64
}

func (a dueTime) compare(b dueTime) int {
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.number, b.number))
}

func (d *Delivery) due() dueTime     { return dueTime{d.Message.DeliverAt, d.number} }
func (desc descriptor) due() dueTime { return dueTime{desc.deliverAt, desc.number} }
func (p *page) due() dueTime         { return p.head().due() }

type dueHeap[T interface{ due() dueTime }] []T

func (h dueHeap[T]) Len() int           { return len(h) }
func (h dueHeap[T]) Less(i, j int) bool { return h[i].due().compare(h[j].due()) < 0 }
func (h dueHeap[T]) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *dueHeap[T]) Push(x any)        { *h = append(*h, x.(T)) }

func (h *dueHeap[T]) Pop() any {
	last := len(*h) - 1
	x := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return x
}

// first returns up to n items that are due first.
func (h *dueHeap[T]) first(n int) (items []T) {
	for len(items) < n && len(*h) > 0 {
		items = append(items, heap.Pop(h).(T))
	}
	for _, item := range items {
		heap.Push(h, item)
	}
	return items
}

// Len returns the number of delayed messages, in memory and on disk.
func (s *schedule) Len() int    { return len(s.pending) + s.pagedOut }
func (s *schedule) onDisk() int { return s.pagedOut }

// sorted returns the messages in memory in the order they are due. A sorted slice is still a heap.
func (s *schedule) sorted() []*Delivery {
	slices.SortFunc(s.pending, func(a, b *Delivery) int { return a.due().compare(b.due()) })
	return s.pending
}

// next returns when the first message is due, and whether it is a descriptor. The schedule must not be empty.
func (s *schedule) next() (first dueTime, paged bool) {
	if s.pagedOut > 0 && (len(s.pending) == 0 || s.pages[0].due().compare(s.pending[0].due()) < 0) {
		return s.pages[0].due(), true
	}
	return s.pending[0].due(), false
}

func (s *schedule) add(d *Delivery) {
	s.insert(d)
	if first, _ := s.next(); first == d.due() {
		s.release()
	}
}

// insert is add without releasing due messages or setting the timer.
func (s *schedule) insert(d *Delivery) {
	heap.Push(&s.pending, d)
	if s.q.pager.pageable(d) {
		s.pageable += d.charge.size
		s.trim()
	}
}

// trim pages out all pageable messages once their size exceeds the window.
func (s *schedule) trim() {
	if s.pageable == 0 || s.pageable <= s.q.pager.window() {
		return
	}
	s.pending = slices.DeleteFunc(s.sorted(), func(d *Delivery) bool {
		if !s.q.pager.pageable(d) {
			return false
		}
		desc := s.q.pager.toDescriptor(d)
		p := s.open
		if p == nil || p.count == 0 || !p.fits(1) || desc.due().compare(p.tail().due()) < 0 {
			s.open = &page{}
		}
		s.open.push(&desc)
		if s.open != p {
			heap.Push(&s.pages, s.open)
		}
		s.pagedOut++
		s.q.pager.recharge(s.open)
		return true
	})
	s.pageable = 0
}

func (s *schedule) pop() *Delivery {
	d := heap.Pop(&s.pending).(*Delivery)
	if s.q.pager.pageable(d) {
		s.pageable -= d.charge.size
	}
	return d
}

func (s *schedule) popPagedOut() *descriptor {
	p := s.pages[0]
	desc := p.pop()
	s.pagedOut--
	if p.count > 0 {
		heap.Fix(&s.pages, 0)
	} else {
		heap.Pop(&s.pages)
		s.q.pager.recharge(p)
	}
	return &desc
}

// release moves the messages that are due into the queue, and sets the timer for the next.
func (s *schedule) release() {
	s.q.resources.journal.Hold()
	defer s.q.resources.journal.Release()
	for now := time.Now().UnixMilli(); s.Len() > 0; {
		if first, paged := s.next(); first.at > now {
			break
		} else if paged {
			s.q.backlog.enqueuePagedOut(s.popPagedOut())
		} else {
			s.q.backlog.enqueue(s.pop())
		}
	}
	s.arm()
}

func (s *schedule) arm() {
	if s.timer != nil {
		s.timer.Stop()
	}
	if s.Len() == 0 {
		s.pending = nil
		s.pages = nil
		s.open = nil
		s.timer = nil
		s.pageable = 0
		return
	}
	first, _ := s.next()
	s.timer = time.AfterFunc(min(time.Until(time.UnixMilli(first.at)), clockCheck), func() {
		s.q.mu.Lock()
		defer s.q.mu.Unlock()
		s.release()
	})
}

// discard drops the n messages that are due first.
func (s *schedule) discard(n int, why drops.Reason) {
	for range n {
		if _, paged := s.next(); paged {
			s.q.capacity.discardPagedOut(s.popPagedOut(), why)
		} else {
			s.q.capacity.discard(s.pop(), why)
		}
	}
	s.arm()
}

// peek returns the n messages that are due first. It releases the queue's lock to read those on disk.
func (s *schedule) peek(n int) (first []*Message, err error) {
	type candidate struct {
		dueTime
		message  *Message
		id       uint64
		size     int
		retained bool
	}
	var all []candidate
	cut := func() {
		slices.SortFunc(all, func(a, b candidate) int { return a.compare(b.dueTime) })
		all = all[:min(n, len(all))]
	}
	for _, d := range s.pending.first(n) {
		all = append(all, candidate{dueTime: d.due(), message: d.Message})
	}
	for _, p := range s.pages.first(n) {
		for desc := range p.descriptors() {
			all = append(all, candidate{
				dueTime: desc.due(), id: desc.content.ID, size: desc.size, retained: desc.retained,
			})
		}
		if len(all)/2 > n {
			cut()
		}
	}
	cut()
	var ids []uint64
	for i, size := 0, 0; i < len(all); i++ {
		size += all[i].size
		if all[i].message == nil {
			ids = append(ids, all[i].id)
		}
		if size > peekBytes {
			all = all[:i+1]
		}
	}
	var read map[uint64]*Message
	if len(ids) > 0 {
		s.q.mu.Unlock()
		read, err = s.q.resources.reader.read(ids)
		s.q.mu.Lock()
	}
	for _, c := range all {
		if m := cmp.Or(c.message, read[c.id]); m != nil {
			first = append(first, asDelivered(m, c.retained))
		}
	}
	return first, err
}
