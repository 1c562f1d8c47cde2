package streams

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
)

// FirstWindow is the initial credit. Granting it accepts the stream.
const FirstWindow = 4 << 20

// Incoming is the receiving end of a stream. It buffers as many bytes as the credit allows, and grants more credit as
// they are read. The first Read accepts the stream.
type Incoming struct {
	From, To, User string
	Info           []byte
	Offer          Offer
	Resumer        Resumer

	link      *link
	arrived   wakeup
	cancelled atomic.Bool

	mu                    sync.Mutex
	pieces                [][]byte
	limit, received, read int64
	complete              bool
	kept                  *resumeWindow // set if the bytes that are read are kept for resuming after a failure
}

func newIncoming(link *link, user string) *Incoming {
	s := &Incoming{From: link.remote, To: link.local, User: user, Offer: link.offer, link: link, arrived: newWakeup()}
	s.Resumer.stream = s
	link.onPacket = s.receive
	return s
}

// Context ends when the stream fails, even before it is accepted, or else after its handler has returned.
// context.Cause gives the failure.
func (s *Incoming) Context() context.Context { return s.link.ctx }

// Cancel fails the stream at both ends, and ends a blocked Read. Any goroutine may call it.
func (s *Incoming) Cancel() {
	if !s.link.ended.Load() {
		s.cancelled.Store(true)
	}
	s.link.abort("cancelled", "", &layer.Error{Code: layer.Cancelled, To: s.link.remote})
}

// CannotStore fails the stream as a failed write would, even before it is accepted.
func (s *Incoming) CannotStore(cause error) { s.link.fail("cancelled", cause) }

// Cancelled reports whether Cancel ended the stream.
func (s *Incoming) Cancelled() bool { return s.cancelled.Load() }

// Alive pings the sender and waits for the result. If the sender does not respond, Alive fails the stream.
func (s *Incoming) Alive() bool { return s.link.probe() }

func (s *Incoming) accepted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.limit > 0
}

// startAt tells the sender to skip the bytes before offset, and marks the stream as one whose bytes are kept after a
// failure.
func (s *Incoming) startAt(offset int64, roundTrip time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.received = offset
	s.read = offset
	s.kept = &resumeWindow{roundTrip: roundTrip, size: FirstWindow, since: s.link.owner.port.Now()}
	if offset > 0 {
		s.link.send(Packet{Kind: KindSkip, Offset: offset}, nil, nil)
	}
}

// salvageable reports whether Read should still return buffered bytes after the stream has failed.
func (s *Incoming) salvageable() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.kept != nil && s.read < s.received && len(s.pieces) > 0
}

// Read returns io.EOF only after the last byte of a complete stream, and an error if the stream is cut off.
func (s *Incoming) Read(p []byte) (int, error) {
	for s.link.ctx.Err() == nil || s.salvageable() {
		n, complete := s.take(p)
		if n > 0 || len(p) == 0 {
			return n, nil
		}
		if complete {
			return 0, io.EOF
		}
		s.arrived.wait(s.link.ctx)
	}
	return 0, context.Cause(s.link.ctx)
}

// take moves buffered bytes to p. It extends the sender's credit when that can grow by at least an eighth of the
// window.
func (s *Incoming) take(p []byte) (n int, complete bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for n < len(p) && len(s.pieces) > 0 {
		copied := copy(p[n:], s.pieces[0])
		n += copied
		s.pieces[0] = s.pieces[0][copied:]
		if len(s.pieces[0]) == 0 {
			s.pieces[0] = nil
			s.pieces = s.pieces[1:]
		}
	}
	s.read += int64(n)
	s.link.drained.Store(s.read == s.link.offer.Length() || s.complete && s.read == s.received)
	window := min(s.link.owner.window(), FirstWindow+2*s.read)
	if s.kept != nil {
		window = min(window, s.kept.update(s.link.owner.port.Now(), n))
	}
	if !s.complete && !s.link.ended.Load() && s.read+window-s.limit >= window/8 {
		s.limit = s.read + window
		s.link.send(Packet{Kind: KindCredit, Offset: s.limit}, nil, nil)
	}
	return n, s.complete
}

func (s *Incoming) receive(p Packet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	total := p.Offset + int64(len(p.Body))
	final := p.Kind == KindEnd
	switch {
	case p.Kind == KindHash && s.limit == 0:
		s.Resumer.receive(p)
	case p.Kind != KindData && !final:
	case p.Offset != s.received || s.complete || s.limit == 0 || total > s.limit:
		s.link.fail("protocol", errors.New("data is missing or exceeds the credit"))
	case !s.link.offer.Allows(total, final):
		s.link.fail("size-mismatch", fmt.Errorf("got %d bytes, expected %d", total, s.link.offer.Length()))
	default:
		s.keep(p.Body)
		s.received = total
		s.complete = final
		s.arrived.signal()
	}
}

// keep buffers a piece. Small pieces are copied and merged, because each would otherwise keep its whole frame in
// memory.
func (s *Incoming) keep(piece []byte) {
	const small = MaxBody / 2
	switch last := len(s.pieces) - 1; {
	case len(piece) > small:
		s.pieces = append(s.pieces, piece[:len(piece):len(piece)])
	case last >= 0 && len(s.pieces[last]) <= small:
		s.pieces[last] = append(s.pieces[last], piece...)
	default:
		s.pieces = append(s.pieces, bytes.Clone(piece))
	}
}

// serve runs the handler and tells the sender the outcome.
func (s *Incoming) serve(handler Handler) {
	err := handler(s)
	switch {
	case !s.accepted():
		s.link.fail("declined", err)
	case err != nil:
		s.link.fail("cancelled", err)
	default:
		complete := s.atEnd()
		if complete {
			s.link.end(errFinished, &Packet{Kind: KindDone})
		} else {
			s.link.fail("cancelled", errors.New("the receiver stopped reading"))
		}
	}
	s.mu.Lock()
	s.pieces = nil
	s.mu.Unlock()
}

// atEnd reads once more and reports whether the stream is complete. A handler may read every byte without ever seeing
// io.EOF.
func (s *Incoming) atEnd() bool {
	_, err := s.Read(make([]byte, 1))
	return err == io.EOF
}
