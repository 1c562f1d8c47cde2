package mesh

import (
	"bytes"
	"encoding/binary"
	"sync"
)

const (
	window      = 2 << 20 // unacknowledged bytes in NATS, far below where it drops a slow consumer
	maxQueued   = 16 << 20
	resendTicks = 3 // an idle peer acknowledges once a tick
)

// A sendBuffer keeps a stream's bytes until they are acknowledged. After a loss it resends all of them (go-back-N).
type sendBuffer struct {
	ready chan struct{} // signalled when the method next may have a packet

	mu          sync.Mutex
	bytes       bytes.Buffer // the stream from the offset acked onwards
	acked, sent uint64
	stuck       int  // ticks without progress
	due         bool // a packet must be sent even without data
	barriers    []barrier
	asked       bool // an acknowledgement that covers all barriers has been requested
}

type barrier struct {
	offset uint64
	acked  chan struct{}
}

func (s *sendBuffer) add(kind Kind, essential bool, parts ...[]byte) bool {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	head := [recordHead]byte{byte(kind)}
	binary.BigEndian.PutUint32(head[1:], uint32(size))
	s.mu.Lock()
	defer s.mu.Unlock()
	if !essential && s.bytes.Len() >= maxQueued {
		return false
	}
	s.bytes.Write(head[:])
	for _, part := range parts {
		s.bytes.Write(part)
	}
	s.signal()
	return true
}

func (s *sendBuffer) signal() {
	select {
	case s.ready <- struct{}{}:
	default:
	}
}

// ping requests a packet at once, even if there is no data.
func (s *sendBuffer) ping() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.due = true
	s.signal()
}

// barrier returns a channel that is closed when all that was added so far is acknowledged.
func (s *sendBuffer) barrier() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := barrier{s.acked + uint64(s.bytes.Len()), make(chan struct{})}
	if b.offset == s.acked {
		close(b.acked)
	} else {
		s.barriers = append(s.barriers, b)
		s.asked = false
		s.due = true
		s.signal()
	}
	return b.acked
}

// next appends up to limit bytes to a packet and describes them in h. It reports whether the packet is to be sent.
func (s *sendBuffer) next(h *header, packet []byte, limit int) ([]byte, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	start := int(s.sent - s.acked)
	data := s.bytes.Bytes()[start:min(s.bytes.Len(), window, start+limit)]
	if len(data) == 0 && !s.due {
		return packet, false
	}
	h.offset = s.sent
	s.sent += uint64(len(data))
	s.due = false
	if len(s.barriers) > 0 && !s.asked {
		h.flags = flagAckNow
		s.asked = s.sent >= s.barriers[len(s.barriers)-1].offset
	}
	return append(packet, data...), true
}

func (s *sendBuffer) acknowledge(offset uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if offset <= s.acked || offset-s.acked > uint64(s.bytes.Len()) {
		return
	}
	s.bytes.Next(int(offset - s.acked))
	s.acked = offset
	s.sent = max(s.sent, offset)
	s.stuck = 0
	for len(s.barriers) > 0 && s.barriers[0].offset <= offset {
		close(s.barriers[0].acked)
		s.barriers = s.barriers[1:]
	}
	if s.sent-s.acked < uint64(s.bytes.Len()) {
		s.signal()
	}
}

// tick sends a heartbeat or starts a retransmission. It returns for how many ticks the stream has been stuck.
func (s *sendBuffer) tick() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bytes.Len() > 0 {
		s.stuck++
		if s.stuck%resendTicks == 0 {
			s.sent = s.acked
		}
	} else if s.bytes.Cap() > window {
		s.bytes = bytes.Buffer{} // the burst is over
	}
	s.due = true
	s.signal()
	return s.stuck
}
