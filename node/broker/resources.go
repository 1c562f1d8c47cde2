package broker

import (
	"sync/atomic"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// resources are the services and counters that all parts of a broker share. They give no access to addresses or queues,
// and need no lock: the fields that are not safe for concurrent use are set before the broker has clients.
type resources struct {
	syntax    address.Syntax
	budget    *budget.Budget // nil means no overall limit
	drops     *drops.Counter // may be nil
	admission journal.Admission
	absentees absentees
	rates     rateClock
	notice    atomic.Pointer[func(*Message) *Message] // see SetNotice
	givenUp   atomic.Pointer[func(GivenUp)]           // see WatchGivenUp

	forwardLetter func(*Message) error // see ForwardDeadLetters

	journal *journal.Journal // nil unless the broker is durable
	reader  pageReader
	window  int          // overrides pager.fullWindow, for tests
	lent    atomic.Int64 // bytes loaded outside the budget; see maxLent

	dropped, received, acknowledged, deadLettered atomic.Uint64
}
