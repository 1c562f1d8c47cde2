package stomp

import (
	"cmp"
	"errors"

	"github.com/hyroute/hyroute/node/broker"
)

// smallReceipt is the length of the longest receipt ID that may be queued without being charged to the memory budget.
const smallReceipt = 256

// errForwarded means that a SEND is in flight to a peer node, and gets its receipt later.
var errForwarded = errors.New("stomp: the message is being forwarded")

// A forwardError is the failure of an earlier SEND, whose receipt the ERROR frame must name.
type forwardError struct {
	error
	frame *Frame
}

func (e *forwardError) Unwrap() error { return e.error }

// forward sends a message to a peer node without waiting for its answer.
func (c *connection) forward(f *Frame, m *broker.Message) error {
	kept := &Frame{}
	receipt, wanted := f.Get("receipt")
	if wanted {
		kept.Headers = []Header{{"receipt", receipt}}
	}
	return cmp.Or(c.forwards.Send(c.server.Broker, c.source, m, func(err error) error {
		if err != nil {
			return &forwardError{err, kept}
		}
		if wanted {
			c.sendReceipt(receipt)
		}
		return nil
	}), errForwarded)
}

func (c *connection) sendReceipt(id string) {
	c.writer.Put(outgoing{frame: &Frame{Command: "RECEIPT", Headers: []Header{{"receipt-id", id}}}})
}
