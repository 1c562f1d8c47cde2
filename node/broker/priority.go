package broker

import (
	"cmp"
	"math/bits"
)

// Message priorities run from 0 to MaxPriority. Higher ones are delivered first.
const (
	DefaultPriority = 4
	MaxPriority     = 9
)

// Priority returns the message's priority.
func (m *Message) Priority() int { return DefaultPriority + int(m.priority) }

// SetPriority sets the message's priority to the nearest valid one.
func (m *Message) SetPriority(p int) {
	m.priority = int8(min(max(p, 0), MaxPriority) - DefaultPriority)
}

// deliveryOrder sorts by priority, then by arrival.
func deliveryOrder(a, b *Delivery) int {
	return cmp.Or(cmp.Compare(b.Message.priority, a.Message.priority), cmp.Compare(a.number, b.number))
}

// A prioritySet has one bit for each priority.
type prioritySet uint16

func (s prioritySet) highest() int { return bits.Len16(uint16(s)) - 1 }

// rest returns the set without its highest priority.
func (s prioritySet) rest() prioritySet { return s &^ (1 << s.highest()) }

// A priorityList holds deliveries in deliveryOrder, in one list for each priority.
type priorityList struct {
	normal list
	others *[MaxPriority + 1]list // allocated on first use; most queues have only the default priority
	used   prioritySet            // the lists that are not empty
	count  int
}

func (l *priorityList) level(priority int) *list {
	if priority == DefaultPriority {
		return &l.normal
	}
	if l.others == nil {
		l.others = new([MaxPriority + 1]list)
	}
	return &l.others[priority]
}

func (l *priorityList) insert(d *Delivery) {
	p := d.Message.Priority()
	l.level(p).insert(d)
	l.used |= 1 << p
	l.count++
}

// insertBefore inserts d before next, which must have the same priority, or at the end if next is nil.
func (l *priorityList) insertBefore(d, next *Delivery) {
	p := d.Message.Priority()
	level := l.level(p)
	after := level.last
	if next != nil {
		after = next.previous
	}
	level.insertAfter(d, after)
	l.used |= 1 << p
	l.count++
}

func (l *priorityList) remove(d *Delivery) {
	p := d.Message.Priority()
	level := l.level(p)
	level.remove(d)
	if level.count == 0 {
		l.used &^= 1 << p
	}
	l.count--
}

func (l *priorityList) first() *Delivery {
	if l.used == 0 {
		return nil
	}
	return l.level(l.used.highest()).first
}

func (l *priorityList) last() *Delivery {
	if l.used == 0 {
		return nil
	}
	return l.level(bits.TrailingZeros16(uint16(l.used))).last
}

// oldest returns the earliest arrival among the list's deliveries and other, which may be nil.
func (l *priorityList) oldest(other *Delivery) *Delivery {
	for s := l.used; s != 0; s = s.rest() {
		if d := l.level(s.highest()).first; other == nil || d.number < other.number {
			other = d
		}
	}
	return other
}

func (l *priorityList) appendTo(all []*Delivery) []*Delivery {
	for s := l.used; s != 0; s = s.rest() {
		for d := l.level(s.highest()).first; d != nil; d = d.next {
			all = append(all, d)
		}
	}
	return all
}
