package amqp

import (
	"bytes"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

// A receipt identifies an incoming delivery, and says whether it needs a disposition.
type receipt struct {
	id      uint32
	settled bool // the client has settled the delivery, and expects no disposition
}

// An assembly reassembles an incoming delivery from its transfer frames.
type assembly struct {
	receipt
	active      bool
	transaction *transaction
	err         error // the delivery will be refused, and its remaining payload is discarded

	parts         [][]byte
	size, charged int
}

// add appends the payload of a transfer. After the last transfer it returns the message, which shares no memory with
// the frames. It sets a.err if the message exceeds limit or the memory budget.
func (a *assembly) add(payload []byte, more bool, limit int, account *budget.Account) (message []byte) {
	const partCost = 64
	a.size += len(payload)
	if a.err == nil && a.size > limit {
		a.err = errorf(codec.MessageSizeExceeded, "the message exceeds limits.messageSize (%d bytes)", limit)
	}
	if a.err == nil && more {
		a.err = account.Reserve(len(payload) + partCost)
		if a.err == nil {
			a.parts = append(a.parts, bytes.Clone(payload))
			a.charged += len(payload) + partCost
			return nil
		}
	}
	if a.err == nil && a.parts == nil {
		return bytes.Clone(payload)
	}
	if a.err == nil {
		message = bytes.Join(append(a.parts, payload), nil)
	}
	a.discard(account)
	return message
}

func (a *assembly) discard(account *budget.Account) {
	account.Release(a.charged)
	a.parts = nil
	a.charged = 0
}
