package amqp

import (
	"sync"

	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

const (
	writeBatch  = 64 << 10       // pending bytes at which encoding transfers pauses; also their largest frame
	outputLimit = 3 * writeBatch // pending bytes at which handling input frames pauses
)

// buffers is a pool of output buffers, so that an idle connection holds none.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// output collects frames for the next write.
type output struct {
	buffer    *[]byte
	frameSize int   // the client's max-frame-size
	err       error // a frame was too large for the client
	accepted  acceptedRange
}

// An acceptedRange is a run of incoming deliveries that one disposition will settle.
type acceptedRange struct {
	channel      uint16
	transaction  *transaction
	first, count uint32
}

func (o *output) size() int {
	if o.buffer == nil {
		return 0
	}
	return len(*o.buffer)
}

func (o *output) open() *[]byte {
	if o.buffer == nil {
		o.buffer = buffers.Get().(*[]byte)
	}
	return o.buffer
}

func (o *output) frame(channel uint16, body codec.Composite) {
	o.flushAccepted()
	o.encode(channel, body)
}

// transfer adds one frame of a delivery. The caller keeps it within frameSize.
func (o *output) transfer(l *consumerLink, id uint32, more bool, head, body []byte) {
	o.flushAccepted()
	if o.err == nil {
		b := o.open()
		frame := codec.AppendTransfer(*b, l.session.channel, l.handle, id, l.presettled, more, len(head)+len(body))
		*b = append(append(frame, head...), body...)
	}
}

func (o *output) encode(channel uint16, body codec.Composite) {
	b := o.open()
	start := o.size()
	*b = codec.AppendFrame(*b, codec.FrameAMQP, channel, body)
	if size := len(*b) - start; size > o.frameSize {
		o.err = errorf(codec.FrameSizeTooSmall, "an answer of %d bytes exceeds the client's max-frame-size", size)
	}
	if o.err != nil {
		*b = (*b)[:start]
	}
}

// accept settles an incoming delivery as accepted, within t if that is not nil.
func (o *output) accept(channel uint16, id uint32, t *transaction) {
	if a := &o.accepted; a.channel != channel || a.transaction != t || a.first+a.count != id {
		o.flushAccepted()
		*a = acceptedRange{channel: channel, transaction: t, first: id}
	}
	o.accepted.count++
}

func (o *output) flushAccepted() {
	a := o.accepted
	if a.count == 0 {
		return
	}
	d := codec.Disposition{
		Receiver: true, First: a.first, Last: codec.Some(a.first + a.count - 1), Settled: true, State: codec.Accepted,
	}
	if a.transaction != nil {
		d.State = a.transaction.accepted
	}
	o.accepted = acceptedRange{}
	o.encode(a.channel, &d)
}

// take returns the pending output, or nil. The caller passes the buffer to recycle after writing it.
func (o *output) take() (b *[]byte) {
	o.flushAccepted()
	b = o.buffer
	o.buffer = nil
	return b
}

func recycle(b *[]byte) {
	*b = (*b)[:0]
	if cap(*b) <= outputLimit {
		buffers.Put(b)
	}
}
