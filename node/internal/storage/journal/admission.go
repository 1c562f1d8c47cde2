package journal

import (
	"errors"
	"fmt"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/wallclock"
)

// These errors and budget.ErrExceeded are the reasons for which an Admission refuses a request. Every refusal matches
// ErrFull, which every protocol can report. Package broker exports the errors, and clients see their texts.
var (
	ErrFull           = errors.New("broker: the queue is full")
	ErrQuota          = errors.New("broker: the user's storage quota is used up")
	ErrDiskFull error = fullError{errors.New(
		"broker: the node's disk is full, or limits.disk is reached; consume messages or free disk space")}
)

// A fullError wraps an error so that it also matches ErrFull.
type fullError struct{ error }

func (e fullError) Is(target error) bool { return target == ErrFull || errors.Is(e.error, target) }

// A Request lists the quota, memory and disk space that a write needs. A need of 0 is never refused.
type Request struct {
	QuotaKey QuotaKey
	Quota    int    // additional bytes that would count against the quota
	Usage    *Usage // an earlier result of Quotas.Charge for any quota, which saves a lookup; may be nil

	Memory       int
	Kind         budget.Kind
	Held         int  // the size by which the budget ranks the holder of the memory
	BeyondBudget bool // take the memory even if that exceeds the budget

	Disk int // the approximate size of the new entries
	// Reserve lets the request use a part of the disk's reserve. It is meant for writes that clients need in order to
	// consume or to free space. The request can still be refused.
	Reserve bool
}

// An Admission decides whether the disk, the memory budget and the user's quota have room for a write. It is the only
// source of Tickets, without which no entry can be added or changed. The zero value admits everything. An Admission is
// safe for concurrent use.
type Admission struct {
	Budget *budget.Budget // may be nil; must not change once it is in use
	Quotas Quotas
	// Clock tells the age of stored times, for all parts of the node that store through this Admission. It may be nil,
	// and must not change once it is in use.
	Clock *wallclock.Clock

	journal *Journal // nil on an in-memory node
}

// Attach sets the journal to which Tickets write, which makes the node durable. Call it before the node has clients.
func (a *Admission) Attach(j *Journal) {
	// Each component calls Attach when it restores its state, and an earlier one may already be reading the field.
	if a.journal != j {
		a.journal = j
	}
}

// Journal returns the attached journal, or nil.
func (a *Admission) Journal() *Journal { return a.journal }

// Admit returns a Ticket, or an error that matches ErrFull, and never waits for room. On success r.Memory is taken from
// the budget, and the caller must release it. The quota is only checked: the caller charges what it then keeps.
func (a *Admission) Admit(r Request) (Ticket, error) {
	if limit := a.Quotas.exceeded(r.QuotaKey, r.Quota, r.Usage); limit > 0 {
		const format = "%w (limits.perUser.storage or the user's storage is %d bytes)"
		return Ticket{}, fullError{fmt.Errorf(format, ErrQuota, limit)}
	}
	if r.BeyondBudget {
		a.Budget.Charge(r.Kind, r.Memory)
	} else if err := a.Budget.Reserve(r.Kind, r.Memory, r.Held); err != nil {
		return Ticket{}, fullError{err}
	}
	if r.Disk > 0 && a.journal != nil {
		claimed := a.journal.claim(r.Disk, r.Reserve)
		if !claimed {
			a.Budget.Release(r.Kind, r.Memory)
			return Ticket{}, ErrDiskFull
		}
	}
	return Ticket{a.journal}, nil
}

// Accepted returns a Ticket without checking any limit. It is for the configuration, and for writes that follow from an
// earlier admission, such as the state of a delivery. These writes may use the disk's whole reserve, so clients must
// not be able to cause an unbounded number of them.
func (a *Admission) Accepted() Ticket { return Ticket{a.journal} }
