package tunnel

import (
	"context"
	"encoding/binary"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/nonblocking"
)

// A stream is one client's bytes on a link, in both directions. It has one reader and one writer at a time.
type stream struct {
	link   *Link
	id     uint64
	ctx    context.Context // ends when either end closes the stream
	cancel context.CancelFunc

	credit   atomic.Int64
	credited chan struct{}
	consumed int // bytes that were read, and not yet returned as credit

	mu      sync.Mutex
	unread  batch
	eof     bool
	arrived chan struct{}
}

// A batch is bytes, with the offsets at which messages end.
type batch struct {
	bytes []byte
	ends  []int
}

func newStream(l *Link, id uint64) *stream {
	s := &stream{link: l, id: id, credited: make(chan struct{}, 1), arrived: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancel(l.ctx)
	s.credit.Store(streamWindow)
	l.streams.Store(id, s)
	return s
}

func (s *stream) receive(kind byte, payload []byte) {
	switch kind {
	case kindClose:
		s.cancel()
	case kindCredit:
		s.credit.Add(int64(binary.BigEndian.Uint64(payload)))
		nonblocking.Signal(s.credited)
	case kindPart, kindData, kindEOF:
		s.mu.Lock()
		s.unread.bytes = append(s.unread.bytes, payload...)
		s.eof = kind == kindEOF
		if kind == kindData {
			s.unread.ends = append(s.unread.ends, len(s.unread.bytes))
		}
		s.mu.Unlock()
		nonblocking.Signal(s.arrived)
	}
}

// read waits for bytes, and reports false once there are no more. It still returns bytes that arrived before a close.
func (s *stream) read() (batch, bool) {
	if s.consumed >= streamWindow/4 {
		s.link.send(kindCredit, s.id, binary.BigEndian.AppendUint64(nil, uint64(s.consumed)))
		s.consumed = 0
	}
	for {
		s.mu.Lock()
		b := s.unread
		ended := s.eof || s.ctx.Err() != nil
		s.unread = batch{}
		s.mu.Unlock()
		if len(b.bytes) > 0 || ended {
			s.consumed += len(b.bytes)
			return b, len(b.bytes) > 0
		}
		select {
		case <-s.arrived:
		case <-s.ctx.Done():
		}
	}
}

// write sends b in chunks, the last of them as a frame of the kind last. limit returns the timeout of each wait for the
// stream's window.
func (s *stream) write(b []byte, last byte, limit func() time.Duration) (written int, err error) {
	for written < len(b) {
		if err := s.awaitCredit(limit); err != nil {
			return written, err
		}
		size := min(len(b)-written, s.link.maxChunk(), int(s.credit.Load()))
		kind := kindPart
		if written+size == len(b) {
			kind = last
		}
		s.credit.Add(-int64(size))
		s.link.send(kind, s.id, b[written:written+size])
		written += size
	}
	return written, nil
}

func (s *stream) awaitCredit(limit func() time.Duration) error {
	for s.ctx.Err() == nil {
		if s.credit.Load() > 0 {
			return nil
		}
		select {
		case <-s.credited:
		case <-s.ctx.Done():
		case <-time.After(limit()):
			return os.ErrDeadlineExceeded
		}
	}
	return net.ErrClosed
}

func (s *stream) close() {
	s.cancel()
	_, open := s.link.streams.LoadAndDelete(s.id)
	if open {
		s.link.send(kindClose, s.id, nil)
	}
}
