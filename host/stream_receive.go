package host

import (
	"context"
	"encoding/json"
	"sync/atomic"

	"github.com/hyroute/hyroute/host/internal/streams"
)

// A StreamHandler is called for each offered stream, in a goroutine of its own. Reading accepts the stream, and
// returning without reading declines it. The sender succeeds only if the handler reads everything and returns nil.
// The text of a returned error goes to the sender.
type StreamHandler func(*IncomingStream) error

// HandleStreams sets the handler for streams to all addresses of this runtime. Without a handler, or with nil, the
// senders of streams fail with NoListener.
func (r *Runtime) HandleStreams(handler StreamHandler) {
	if handler == nil {
		r.streams.Handle(nil)
		return
	}
	r.streams.Handle(func(s *streams.Incoming) error {
		return handler(&IncomingStream{
			From: s.From, To: s.To, User: s.User, Info: s.Info, stream: s,
			Name: s.Offer.Name, Type: s.Offer.Type, Size: s.Offer.Length(), Metadata: s.Offer.Metadata,
		})
	})
}

// IncomingStream is an offered stream. It is valid until its handler returns.
type IncomingStream struct {
	From     string // the sender's verified address
	To       string
	User     string          // the sender's user, as verified by this runtime's node
	Info     json.RawMessage // as in Message
	Name     string          // chosen by the sender, so not safe to use as a path
	Type     string
	Size     int64           // -1 if unknown; otherwise a stream of any other length fails
	Metadata json.RawMessage // nil if there is none
	// Progress, if the handler sets it, is called by Read with the bytes read so far, and Size.
	Progress func(bytes, size int64)
	// Resumed is the number of bytes that [SaveFolder.Save] kept from an earlier attempt. Resumed is set before
	// Progress is called, and Progress counts these bytes as read.
	Resumed int64

	stream *streams.Incoming
	read   atomic.Int64
}

// Context returns a context that ends when the stream fails, even before it is accepted, or else after the handler has
// returned. context.Cause gives the failure.
func (s *IncomingStream) Context() context.Context { return s.stream.Context() }

// Cancel fails the stream at both ends, and ends a blocked Read. Any goroutine may call it.
func (s *IncomingStream) Cancel() { s.stream.Cancel() }

// Read returns io.EOF only after the last byte of a complete stream, and an *Error if the stream is cut off.
func (s *IncomingStream) Read(p []byte) (int, error) {
	n, err := s.stream.Read(p)
	total := s.read.Add(int64(n))
	if n > 0 && s.Progress != nil {
		s.Progress(total, s.Size)
	}
	return n, err
}
