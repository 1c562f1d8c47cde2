package amqp

import (
	"errors"
	"os"
	"slices"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/node/internal/protocol/inbound"
)

const (
	readBuffer     = inbound.BufferSize
	loginFrameSize = 64 << 10  // limit until the connection is open; large enough for a token
	maxFrameSize   = 256 << 10 // large enough for an attach that repeats the longest address in its link name
)

// A frame is a received frame. It is valid until the next one is read.
type frame struct {
	codec.Frame
	refused error // the memory budget had no room for this transfer's payload
}

// input reads frames, without copying those that fit its buffer.
type input struct {
	buffer *inbound.Buffer
	charge inbound.Charge
	limit  int
	burst  int  // estimated bytes that arrived together
	more   bool // the last read nearly filled the buffer, so the next one may continue the burst
}

// filled records the size of a read.
func (in *input) filled(n int) {
	in.burst = n
	if in.more {
		in.burst += readBuffer
	}
	in.more = n > readBuffer/8*7
}

// bulk reports whether the current burst is large enough to hold bulkMessages messages of this size.
func (in *input) bulk(size int) bool { return in.burst >= bulkMessages*(size+codec.TransferOverhead) }

// readerFunc makes a function an io.Reader.
type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

func (in *input) take(size int) ([]byte, error) {
	if err := in.buffer.Await(); err != nil {
		return nil, err
	}
	b, err := in.buffer.Peek(size)
	if err == nil {
		_, err = in.buffer.Discard(size)
	}
	return b, err
}

// next returns the next frame that is not empty.
func (in *input) next(frameType byte) (f frame, err error) {
	for err == nil && f.Body.IsNull() {
		f, err = in.read()
	}
	switch {
	case err == nil && f.Type != frameType:
		err = errorf(codec.FramingError, "expected a frame of type %d, got type %d", frameType, f.Type)
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = errorf(codec.ResourceLimitExceeded, "idle timeout: the client sent no frame in time")
	}
	return f, err
}

func (in *input) read() (f frame, err error) {
	in.charge.Release()
	if err := in.buffer.Await(); err != nil {
		return f, err
	}
	b, err := in.buffer.Peek(codec.HeaderSize)
	if err != nil {
		return f, err
	}
	size, err := codec.FrameSize(b, in.limit)
	if err != nil {
		return f, err
	}
	if size <= readBuffer {
		b, err = in.take(size)
	} else if b, err = in.charge.ReadFull(in.buffer, size); errors.Is(err, budget.ErrExceeded) {
		return in.skip(b, size, err)
	}
	if err == nil {
		f.Frame, err = codec.ParseFrame(slices.Clip(b))
	}
	return f, err
}

// skip discards the rest of a transfer, so that a full node refuses the message and keeps the connection.
func (in *input) skip(start []byte, size int, refusal error) (frame, error) {
	f, err := codec.ParseFrame(start)
	if err != nil || f.Body.Descriptor() != codec.TypeTransfer {
		return frame{}, refusal
	}
	_, err = in.buffer.Discard(size - len(start))
	return frame{f, refusal}, err
}
