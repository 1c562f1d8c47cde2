package broker

import (
	"strings"
	"sync/atomic"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// The fixed costs of objects in the memory budget, in bytes. The figures include table entries and the state that a
// protocol keeps for the same object.
const (
	addressOverhead  = 512
	queueOverhead    = 2048
	consumerOverhead = 960
	scanOverhead     = 320
	bindingOverhead  = 1152
	trieNodeOverhead = 144
	deliveryOverhead = 192
	copyOverhead     = 448 // a second Message for the same body
	storedOverhead   = 48  // a storedDelivery
	messageOverhead  = 192 // beyond Message.size
)

func nameCost(d address.Destination) int { return len(d.Name) + len(d.Queue) + len(d.Parameters) }

// indexCost returns the memory of a name in a trie, assuming that it shares no node with another name.
func indexCost(name string, s address.Syntax) int {
	return len(name) + trieNodeOverhead*(1+strings.Count(name, string([]byte{s.Separator})))
}

func bindingCost(b Binding, s address.Syntax) int {
	// The filter counts twice, because protocols also keep it as the client wrote it.
	cost := bindingOverhead + b.Selector.Size() + 2*len(b.Filter)
	if b.Pattern {
		cost += indexCost(b.Filter, s) + 16*len(b.scope().Patterns)
	}
	return cost
}

func (o *ConsumerOptions) selective() bool { return o.Selector != nil || o.NoLocal }

func (o *ConsumerOptions) cost() int {
	if o.selective() {
		return consumerOverhead + scanOverhead + o.Selector.Size()
	}
	return consumerOverhead
}

func deliveryCost(matched []*Binding) int { return deliveryOverhead + 16*len(matched) }

func (m *Message) cost() int {
	rounding := min(max(len(m.Body), len(m.AMQP))/8, 8<<10) // the allocator rounds sizes up
	cost := messageOverhead + m.size() + rounding + nameCost(m.To) + len(m.Origin) + len(m.User) + len(m.Info)
	if m.failure != nil {
		cost += copyOverhead + 32*len(m.Headers) + len(m.failure.original.LastValue)
	}
	return cost
}

// The functions below give upper bounds for sizes in the journal, in bytes.

func (m *Message) diskSize() int { return m.size() + nameCost(m.To) + len(m.User) + len(m.Info) }

func deliveryDiskSize(matched []*Binding) int {
	size := 32
	for _, b := range matched {
		size += 4 + len(b.Filter)
	}
	return size
}

// entryDiskSize returns the journal size of an address, queue or binding whose names total that many bytes.
func entryDiskSize(names int) int { return 128 + names }

// A sharedBody is a reference count for a published message, so that the message is charged and stored once, however
// many subscriptions hold it.
type sharedBody struct {
	holders       atomic.Int32
	absentHolders atomic.Int32 // see absence.moveMessage
	kind          budget.Kind
	cost          int         // 0 until the first holder has paid; only the publisher writes it
	content       journal.Ref // the message's journal entry, if any; only the publisher writes it
}

// newSharedBody returns a sharedBody with one reference, which the caller must release.
func newSharedBody() *sharedBody {
	s := &sharedBody{}
	s.holders.Store(1)
	return s
}

func (s *sharedBody) hold() *sharedBody {
	s.holders.Add(1)
	return s
}

// holdIfAlive is hold for a body that may have been released. s may be nil.
func (s *sharedBody) holdIfAlive() bool {
	for s != nil {
		holders := s.holders.Load()
		if holders == 0 {
			return false
		}
		held := s.holders.CompareAndSwap(holders, holders+1)
		if held {
			return true
		}
	}
	return false
}

func (s *sharedBody) release(res *resources) {
	if s == nil {
		return
	}
	if s.holders.Add(-1) == 0 {
		res.budget.Release(s.kind, s.cost)
		res.journal.Drop(s.content)
	}
}
