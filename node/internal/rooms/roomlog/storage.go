package roomlog

import (
	"bytes"
	"container/list"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/wallclock"
)

const (
	blockOverhead = 32  // bytes that a block adds to a log's size and a user's quota, besides its data
	blockCost     = 160 // bytes of memory per block, besides its data
	maxLoads      = 4
)

// A block is the body of a batch or a part of a snapshot. On a durable node its data is in the journal or in the blob
// of an offloaded log. The data is also in memory only if that blob is small.
type block struct {
	ref     journal.Ref
	data    []byte
	size    int // of the data
	offset  int // in the blob of an offloaded log
	user    string
	notices bool // it is the body of a batch of notices
}

// footprint is about what the block takes in the journal or in an answer.
func (b *block) footprint() int { return b.size + blockOverhead }

// charge is what the block adds to its log's size and its user's quota. Notices are free, so that erasing never needs
// room. Their number is bounded all the same, because each erased entry keeps a part of its charge.
func (b *block) charge() int {
	if b.notices {
		return 0
	}
	return b.footprint()
}

// storage keeps blocks, and counts them against the memory budget. The Store's lock guards it.
type storage struct {
	journal   *journal.Journal // nil in memory
	temporary bool             // see Store.NewTemporary
	budget    *budget.Budget
	admission *journal.Admission
	clock     *wallclock.Clock
	memory    int                             // charged to the budget
	changed   func(room string, deleted bool) // may be nil
	swept     time.Time
	erasures  erasures
	reads     chan struct{} // limits concurrent disk reads, each of which loads a whole segment

	blobs         *blob.Store // nil if logs are not offloaded
	policy        Policy
	term          uint64        // random ID of this Store; a log that it offloaded continues its run
	inJournal     list.List     // the logs that could be offloaded, least recently used first
	loaded        map[*log]bool // the offloaded logs in memory
	summaryMemory int           // the part of memory that the summaries of unloaded logs take
	journalBytes  int           // of the blocks in the journal

	logs, bytes, offloaded             atomic.Int64
	offloads, loads, returns, failures atomic.Uint64
}

func (s *storage) report(room string, deleted bool) {
	if s.changed != nil {
		s.changed(room, deleted)
	}
}

func (s *storage) chargeMemory(n int) {
	s.memory += n
	s.budget.Charge(budget.Messages, n)
}

// begin checks the limits and opens a journal group for a block of the given size. held is the size of the block's log,
// and more is the increase of each quota's charge. A block that frees space may use the disk's reserve. On success, the
// caller must release the journal.
func (s *storage) begin(size, held int, more charges, frees bool) (journal.Ticket, error) {
	// Nothing drains temporary logs, so they must leave the rest of the node its memory.
	if limit := s.budget.Limit(); s.temporary && !frees && limit > 0 && int64(s.memory+size) > limit/4 {
		return journal.Ticket{}, fmt.Errorf("%w: temporary logs may take a quarter of it", budget.ErrExceeded)
	}
	for _, p := range more.keys() {
		if ticket, err := s.admission.Admit(journal.Request{QuotaKey: p, Quota: more[p]}); err != nil {
			return ticket, err
		}
	}
	r := journal.Request{Kind: budget.Messages, Held: held + budget.Idle, Reserve: frees}
	if s.journal != nil {
		r.Held = budget.Idle
		r.Disk = size + blockOverhead
	}
	r.Memory = blockCost + size // the journal holds it until it is written
	s.journal.Begin()
	ticket, err := s.admission.Admit(r)
	if err != nil {
		s.journal.Release()
		return ticket, err
	}
	s.admission.Budget.Release(r.Kind, r.Memory)
	return ticket, nil
}

// add stores a block. Call it between begin and the release of the journal.
func (s *storage) add(ticket journal.Ticket, v blockValue, user string) block {
	b := block{size: len(v.data), user: user, notices: v.notices}
	if s.journal == nil {
		b.data = bytes.Clone(v.data)
	} else {
		b.ref = ticket.AddPaged(journal.RoomBlock, v)
	}
	s.count(&b, 1)
	return b
}

func (s *storage) drop(b *block) {
	s.journal.Drop(b.ref)
	s.count(b, -1)
}

func (s *storage) count(b *block, sign int) {
	s.hold(b, sign)
	s.bytes.Add(int64(sign * b.charge()))
}

// hold accounts for a block's memory and, if it is in the journal, its bytes there. sign is 1 or -1.
func (s *storage) hold(b *block, sign int) {
	s.chargeMemory(sign * (blockCost + len(b.data)))
	if b.ref.ID != 0 {
		s.journalBytes += sign * b.charge()
	}
}

func (s *storage) charge(c charges, sign int) {
	for _, p := range c.keys() {
		s.admission.Quotas.Charge(p, sign*c[p], nil)
	}
}

// set writes an entry that describes admitted blocks, if there is a journal.
func (s *storage) set(e *journal.Entry, kind journal.Kind, fields journal.Encoder) *journal.Entry {
	if s.journal == nil { // the admission of a temporary store has one
		return nil
	}
	return s.admission.Accepted().Set(e, kind, fields)
}

// load reads the missing data of blocks from the journal. The blocks must be copies, so no lock is needed. It reports
// false if one was dropped meanwhile.
func (s *storage) load(blocks []*block) (complete bool, err error) {
	var ids []uint64
	missing := map[uint64]*block{}
	for _, b := range blocks {
		if b.data == nil {
			ids = append(ids, b.ref.ID)
			missing[b.ref.ID] = b
		}
	}
	if len(ids) > 0 {
		s.reads <- struct{}{}
		defer func() { <-s.reads }()
		err = s.journal.Read(ids, func(item journal.Item) {
			missing[item.ID].data = readBlock(item.Fields()).data
			delete(missing, item.ID)
		})
	}
	return len(missing) == 0, err
}

// sweepDue limits how often a full disk makes the Store look for expired entries.
func (s *storage) sweepDue() bool {
	due := time.Since(s.swept) >= time.Second
	if due {
		s.swept = time.Now()
	}
	return due
}
