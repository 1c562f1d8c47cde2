package broker

import (
	"encoding/binary"
	"iter"
	"math/bits"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	pageLength   = 1024 // the maximum of stubs in a page
	pageClasses  = 64   // the maximum of classes in a page, so that a linear search stays fast
	pageOverhead = 576  // includes the page's placeholder
	classCost    = 48 + declinerCost
	stubCost     = 16 // the approximate memory of a stub, in a page and in the journal's index
)

// A stub is the in-memory record of a paged-out delivery, whose message is only on disk. It has everything needed to
// count, order and drop the delivery. It is unrelated to the transports of package stubs.
type stub struct {
	class
	storedDelivery
	number, since      uint64
	attempt, priority  int
	size, quotaSize    int
	expires, deliverAt int64 // Unix milliseconds; 0 for none
	again, retained    bool
}

// A class holds the pointer fields of a stub. Most stubs of a page share one class.
type class struct {
	quota     *quota
	usage     *journal.Usage
	matched   []*Binding
	decliners *decliner
}

func stubOf(d *Delivery) stub {
	m := d.Message
	s := stub{
		class: class{d.charge.quota, d.charge.usage, d.Matched, d.decliners}, storedDelivery: *d.stored,
		number: d.number, since: d.since, attempt: d.Attempt, priority: m.Priority(), size: d.charge.size,
		again: d.Again, retained: m.Stored,
	}
	if s.usage != nil {
		s.quotaSize = m.quotaSize()
	}
	if !m.Expires.IsZero() {
		s.expires = max(m.Expires.UnixMilli(), 1)
	}
	if d.since == 0 {
		s.deliverAt = m.DeliverAt
	}
	return s
}

func (s *stub) expired(now time.Time) bool { return s.expires != 0 && s.expires <= now.UnixMilli() }

// A row is a stub as an array of integers. The fields that change most often come first, so that the bit mask of
// changed fields usually fits in one byte.
type row [13]int64

func bit(set bool) int64 {
	if set {
		return 1
	}
	return 0
}

// A page is an ordered sequence of stubs. Each stub is delta-encoded against the previous one, in about six bytes.
type page struct {
	first, last row
	packed      []byte // the stubs after the first
	classes     []class
	count       int
	expires     int64 // no stub expires before this time; 0 if no stub expires
	cost        int   // the bytes charged to the memory budget
}

func (p *page) row(s *stub) row {
	i := slices.IndexFunc(p.classes, func(c class) bool {
		return c.quota == s.quota && c.usage == s.usage && c.decliners == s.decliners &&
			slices.Equal(c.matched, s.matched)
	})
	if i < 0 {
		i = len(p.classes)
		p.classes = append(p.classes, s.class)
	}
	return row{
		int64(s.number), int64(s.entry.ID), int64(s.content.ID), int64(s.size), int64(s.content.Size) - int64(s.size),
		s.expires, s.deliverAt, int64(s.quotaSize), int64(i), int64(s.entry.Size), int64(s.since - s.number),
		int64(s.attempt), int64(s.priority)<<3 | bit(s.again)<<2 | bit(s.shared)<<1 | bit(s.retained),
	}
}

func (p *page) stub(r *row) stub {
	return stub{
		class: p.classes[r[8]], number: uint64(r[0]), since: uint64(r[0] + r[10]),
		storedDelivery: storedDelivery{
			entry:   journal.Ref{ID: uint64(r[1]), Size: uint32(r[9])},
			content: journal.Ref{ID: uint64(r[2]), Size: uint32(r[3] + r[4])},
			shared:  r[12]&2 != 0,
		},
		size: int(r[3]), expires: r[5], deliverAt: r[6], quotaSize: int(r[7]), attempt: int(r[11]),
		priority: int(r[12] >> 3), again: r[12]&4 != 0, retained: r[12]&1 != 0,
	}
}

func (p *page) head() stub { return p.stub(&p.first) }
func (p *page) tail() stub { return p.stub(&p.last) }

// fits reports whether the page has room for n more stubs.
func (p *page) fits(n int) bool { return p.count+n <= pageLength && len(p.classes) < pageClasses }

func (p *page) push(s *stub) {
	r := p.row(s)
	if s.expires != 0 && (p.expires == 0 || s.expires < p.expires) {
		p.expires = s.expires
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

// pop removes the first stub.
func (p *page) pop() stub {
	s := p.head()
	p.count--
	if p.count > 0 {
		p.packed = p.first.advance(p.packed)
	}
	return s
}

func (p *page) stubs() iter.Seq[stub] {
	return func(yield func(stub) bool) {
		for r, packed := p.first, p.packed; yield(p.stub(&r)) && len(packed) > 0; {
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
