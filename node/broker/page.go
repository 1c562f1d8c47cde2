package broker

import (
	"encoding/binary"
	"iter"
	"math/bits"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/internal/jobblame"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/wallclock"
)

const (
	pageLength     = 1024 // the maximum of descriptors in a page
	pageClasses    = 64   // the maximum of classes in a page, so that a linear search stays fast
	pageOverhead   = 576  // includes the page's placeholder
	classCost      = 48 + declinerCost
	descriptorCost = 16 // the approximate memory of a descriptor, in a page and in the journal's index
)

// A descriptor is the in-memory record of a paged-out delivery, whose message is only on disk. It has everything needed
// to count, order and drop the delivery.
type descriptor struct {
	class
	storedDelivery
	number, since     uint64
	attempt, priority int
	size, quotaSize   int
	expires           int64 // see wallclock.SteadyMilli; 0 for none
	deliverAt         int64 // Unix milliseconds; 0 for none
	readySecond       int64 // Message.readySince in seconds, which change less often
	again, retained   bool
	suspicion         uint8
}

// A class holds the pointer fields of a descriptor. Most descriptors of a page share one class.
type class struct {
	limits    *limitCounter
	usage     *journal.Usage
	matched   []*Binding
	decliners *decliner
}

func descriptorOf(d *Delivery) descriptor {
	m := d.Message
	desc := descriptor{
		class: class{d.charge.limits, d.charge.usage, d.Matched, d.decliners}, storedDelivery: *d.stored,
		number: d.number, since: d.since, attempt: d.Attempt, priority: m.Priority(), size: d.charge.size,
		again: d.Again, retained: m.Stored, readySecond: m.readySince() / 1000, suspicion: d.suspicion,
	}
	if desc.usage != nil {
		desc.quotaSize = m.quotaSize()
	}
	if !m.Expires.IsZero() {
		desc.expires = max(wallclock.SteadyMilli(m.Expires), 1)
	}
	if d.since == 0 {
		desc.deliverAt = m.DeliverAt
	}
	return desc
}

func (desc *descriptor) expired(now time.Time) bool {
	return desc.expires != 0 && desc.expires <= wallclock.SteadyMilli(now)
}

// A row is a descriptor as an array of integers. The fields that change most often come first, so that the bit mask of
// changed fields usually fits in one byte.
type row [14]int64

func bit(set bool) int64 {
	if set {
		return 1
	}
	return 0
}

// A page is an ordered sequence of descriptors. Each descriptor is delta-encoded against the previous one, in about six
// bytes.
type page struct {
	first, last row
	packed      []byte // the descriptors after the first
	classes     []class
	count       int
	expires     int64 // no descriptor expires before this time; 0 if no descriptor expires
	cost        int   // the bytes charged to the memory budget
}

func (p *page) row(desc *descriptor) row {
	i := slices.IndexFunc(p.classes, func(c class) bool {
		return c.limits == desc.limits && c.usage == desc.usage && c.decliners == desc.decliners &&
			slices.Equal(c.matched, desc.matched)
	})
	if i < 0 {
		i = len(p.classes)
		p.classes = append(p.classes, desc.class)
	}
	return row{
		int64(desc.number), int64(desc.entry.ID), int64(desc.content.ID), int64(desc.size),
		int64(desc.content.Size) - int64(desc.size), desc.expires, desc.deliverAt, int64(desc.quotaSize), int64(i),
		int64(desc.entry.Size), int64(desc.since - desc.number),
		int64(desc.attempt)<<3 | int64(desc.suspicion),
		int64(desc.priority)<<3 | bit(desc.again)<<2 | bit(desc.shared)<<1 | bit(desc.retained),
		desc.readySecond,
	}
}

func (p *page) descriptor(r *row) descriptor {
	return descriptor{
		class: p.classes[r[8]], number: uint64(r[0]), since: uint64(r[0] + r[10]),
		storedDelivery: storedDelivery{
			entry:   journal.Ref{ID: uint64(r[1]), Size: uint32(r[9])},
			content: journal.Ref{ID: uint64(r[2]), Size: uint32(r[3] + r[4])},
			shared:  r[12]&2 != 0,
		},
		size: int(r[3]), expires: r[5], deliverAt: r[6], quotaSize: int(r[7]), attempt: int(r[11] >> 3),
		priority: int(r[12] >> 3), again: r[12]&4 != 0, retained: r[12]&1 != 0, readySecond: r[13],
		suspicion: uint8(r[11] & jobblame.MaxSuspicion),
	}
}

func (p *page) head() descriptor { return p.descriptor(&p.first) }
func (p *page) tail() descriptor { return p.descriptor(&p.last) }

// fits reports whether the page has room for n more descriptors.
func (p *page) fits(n int) bool { return p.count+n <= pageLength && len(p.classes) < pageClasses }

func (p *page) push(desc *descriptor) {
	r := p.row(desc)
	if desc.expires != 0 && (p.expires == 0 || desc.expires < p.expires) {
		p.expires = desc.expires
	}
	p.count++
	if p.count == 1 {
		p.first, p.last = r, r
		return
	}
	var changed uint64
	for i := range r {
		changed |= uint64(bit(r[i] != p.last[i])) << i
	}
	for p.packed = binary.AppendUvarint(p.packed, changed); changed != 0; changed &= changed - 1 {
		i := bits.TrailingZeros64(changed)
		p.packed = binary.AppendVarint(p.packed, r[i]-p.last[i])
	}
	p.last = r
}

// advance applies the first delta in packed to r, and returns the rest of packed.
func (r *row) advance(packed []byte) []byte {
	changed, n := binary.Uvarint(packed)
	for packed = packed[n:]; changed != 0; changed &= changed - 1 {
		difference, n := binary.Varint(packed)
		r[bits.TrailingZeros64(changed)] += difference
		packed = packed[n:]
	}
	return packed
}

// pop removes the first descriptor.
func (p *page) pop() descriptor {
	desc := p.head()
	p.count--
	if p.count > 0 {
		p.packed = p.first.advance(p.packed)
	}
	return desc
}

func (p *page) descriptors() iter.Seq[descriptor] {
	return func(yield func(descriptor) bool) {
		for r, packed := p.first, p.packed; yield(p.descriptor(&r)) && len(packed) > 0; {
			packed = r.advance(packed)
		}
	}
}

// size returns the memory of the page in bytes.
func (p *page) size() int {
	if p.count == 0 {
		return 0
	}
	return pageOverhead + cap(p.packed) + classCost*cap(p.classes)
}
