package node

import (
	"bytes"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/node/internal/serial"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	maxHeldBytes      = 16 << 20 // of one client; beyond this, its reader pauses
	heldTextOverhead  = 512      // bytes counted for each message in addition to its text
	heldQueueOverhead = 8 << 10  // bytes counted for the goroutine of each receiver
)

// heldMessages holds one client's JSON messages that wait for a registration, in order for each receiver. Messages to
// other receivers go on meanwhile.
type heldMessages struct {
	budget *budget.Budget
	queues serial.Queues // by the receiver's entity
}

func newHeldMessages(b *budget.Budget) heldMessages { return heldMessages{budget: b} }

// has reports whether a message to this receiver is held, so that later ones must follow it.
func (h *heldMessages) has(to address.Address) bool {
	return h.queues.Size() > 0 && h.queues.Busy(to.Entity().String())
}

// add copies a message of size bytes, and passes it to route on another goroutine.
func (h *heldMessages) add(
	e message.Envelope, to address.Address, size int, route func(*message.Envelope),
) *refusal.Error {
	h.queues.AwaitSize(h.limit())
	size += heldTextOverhead
	if !h.has(to) {
		size += heldQueueOverhead
	}
	if err := h.budget.Reserve(budget.Buffers, size, h.queues.Size()); err != nil {
		return refusal.OverLimit(503, errMemory)
	}
	e.Body = bytes.Clone(e.Body) // it points into the read buffer
	h.queues.Add(to.Entity().String(), size, func() {
		defer h.budget.Release(budget.Buffers, size)
		route(&e)
	})
	return nil
}

func (h *heldMessages) limit() int {
	if h.budget == nil {
		return maxHeldBytes
	}
	return int(min(maxHeldBytes, h.budget.Limit()/16))
}

// wait blocks until all held messages have been routed.
func (h *heldMessages) wait() { h.queues.AwaitIdle() }
