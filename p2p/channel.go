package p2p

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/stubs"
)

// maxQueued is the hard limit of a channel's send buffer, in bytes. Senders that respect Blocked stay far below it.
const maxQueued = 16 << 20

// detached reads and writes whole messages of an open channel.
type detached interface {
	ReadDataChannel(b []byte) (n int, isString bool, err error)
	WriteDataChannel(b []byte, isString bool) (int, error)
}

// openChannel creates the data channel for frames. The channel is pre-negotiated, so both sides create it.
func (s *Stub) openChannel() error {
	negotiated := true
	ordered := true
	id := uint16(channelID)
	channel, err := s.connection.CreateDataChannel(channelLabel, &webrtc.DataChannelInit{Negotiated: &negotiated, Ordered: &ordered, ID: &id})
	if err != nil {
		return err
	}
	// Each OnBufferedAmountLow callback wakes two goroutines. No sender waits for a level below the smallest low-water
	// mark, so this threshold spares single small messages that cost.
	channel.SetBufferedAmountLowThreshold(stubs.MinMark / 4)
	// pion holds its own lock during this callback, so the callback may only wake run.
	channel.OnBufferedAmountLow(func() {
		select {
		case s.low <- struct{}{}:
		default:
		}
	})
	channel.OnOpen(func() {
		raw, err := channel.Detach()
		s.do(func() error {
			if err != nil {
				return err
			}
			both, ok := raw.(detached)
			if !ok {
				return errors.New("p2p: the data channel does not support message reads")
			}
			return s.opened(channel, both)
		})
	})
	return nil
}

// opened makes the stub live and starts the reader goroutine.
func (s *Stub) opened(channel *webrtc.DataChannel, raw detached) error {
	s.mu.Lock()
	if !s.reports {
		s.mu.Unlock()
		return errClosing
	}
	s.flow.channel = channel
	s.flow.raw = raw
	s.mu.Unlock()
	s.observer.succeeded()
	s.endpoint.setFailure(s.id.peer, nil)
	// Report Live before the reader starts, because a frame may already be waiting.
	s.emit(stubs.Changed{Status: stubs.Live})
	s.readEnded = make(chan struct{})
	go func() {
		defer close(s.readEnded)
		s.read(raw)
	}()
	return nil
}

// read reports incoming frames until the channel closes.
func (s *Stub) read(raw detached) {
	b := make([]byte, maxMessageSize)
	for {
		n, isString, err := raw.ReadDataChannel(b)
		if errors.Is(err, io.ErrShortBuffer) {
			if n, err = discard(raw); err == nil {
				text := fmt.Sprintf("p2p: dropped %d bytes from %s: the limit is %d", n, s.id.peer, maxMessageSize)
				s.emit(stubs.Complained{Text: text})
				continue
			}
		}
		if err != nil {
			s.do(func() error {
				return &ended{"closed", fmt.Errorf("p2p: the data channel to %s closed: %w", s.id.peer, err)}
			})
			return
		}
		valid := false
		if !isString {
			valid = s.received(b[:n])
		}
		if !valid {
			s.emit(stubs.Complained{Text: "p2p: " + s.id.peer.String() + " sent a message that is not a session frame"})
		}
	}
}

// received reports the frame that a binary message is or completes. It returns false if the message is invalid.
func (s *Stub) received(message []byte) (valid bool) {
	var whole []byte
	if len(message) > 0 && message[0] == 0 { // no frame starts with a zero byte
		whole, valid = s.first.bulk.received(s, message)
		if whole == nil {
			return valid
		}
	} else {
		whole = append(make([]byte, 0, len(message)), message...)
	}
	size := frame.HeadSize(whole)
	if size == 0 {
		return false
	}
	from := s.first.verified()
	s.first.emit(stubs.Frame{Head: whole[:size:size], Payload: whole[size:], User: from.user, Info: from.info})
	return true
}

// writeRaw writes a message without flow control. The reader reports it if the channel has closed. The caller holds
// s.first.mu.
func (s *Stub) writeRaw(message []byte) { _, _ = s.flow.raw.WriteDataChannel(message, false) }

// discard removes an oversized message and returns its size. SCTP keeps a message until a read has room for all of it.
func discard(raw detached) (int, error) {
	for size := 2 * maxMessageSize; ; size *= 2 {
		n, _, err := raw.ReadDataChannel(make([]byte, size))
		if !errors.Is(err, io.ErrShortBuffer) || size >= receiveBuffer {
			return n, err
		}
	}
}

// Transmit sends a session frame to the peer, as described at stubs.Stub. The handle is ignored.
func (s *Stub) Transmit(_ uint64, pieces ...[]byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.flow.transmit(pieces, &s.bulk, s.sink)
	var e *ended
	if errors.As(err, &e) {
		s.flow.channel = nil
		s.inbox = append(s.inbox, func() error { return s.sendFailed(e) })
		select {
		case s.work <- struct{}{}:
		default:
		}
		return fmt.Errorf("%w: %w", stubs.ErrNotLive, e.err)
	}
	return err
}

// sendFailed reports Disconnected after a failed write, and suppresses all later events.
func (s *Stub) sendFailed(e *ended) error {
	s.emit(stubs.Changed{Status: stubs.Disconnected, Reason: e.reason, Err: e.err})
	s.mu.Lock()
	s.reports = false
	s.mu.Unlock()
	return e
}

// flow is the sending side of a data channel, with its flow control. Stub.mu guards it.
type flow struct {
	channel *webrtc.DataChannel // nil unless live
	raw     detached
	scratch []byte
	waiting int // the channel's buffered amount at the last check
	marks   stubs.Marks
	blocked bool
}

// transmit writes one message. An *ended error means that the channel is unusable, whatever state it reports.
func (f *flow) transmit(pieces [][]byte, bulk *bulk, sink func(stubs.Event)) error {
	if f.channel == nil {
		return stubs.ErrNotLive
	}
	f.scratch = f.scratch[:0]
	for _, p := range pieces {
		f.scratch = append(f.scratch, p...)
	}
	size := len(f.scratch)
	if size > stubs.MaxFrame {
		return fmt.Errorf("%w: a frame of %d bytes", stubs.ErrTooBig, size)
	}
	if bulk.isBulkLocked(size) {
		bulk.measureLocked(size)
		if bulk.parallelLocked() {
			bulk.sendLocked(f.scratch)
			return nil
		}
	}
	if f.waiting > maxQueued {
		return stubs.ErrFull
	}
	if _, err := f.raw.WriteDataChannel(f.scratch, false); err != nil {
		return &ended{"send-failed", err}
	}
	f.waiting += size
	now := time.Now()
	f.look(now)
	if high := f.marks.High(now); !f.blocked && !bulk.parallelLocked() && f.waiting > high {
		f.blocked = true
		f.channel.SetBufferedAmountLowThreshold(uint64(f.marks.Low(now)))
		sink(stubs.Blocked{})
		// The buffered amount may have fallen before the threshold was set, and then no callback comes.
		f.fell(bulk, sink)
	}
	return nil
}

// look updates f.waiting, and records in f.marks how many bytes have left the buffer since the last call.
func (f *flow) look(now time.Time) {
	waiting := int(f.channel.BufferedAmount())
	if left := f.waiting - waiting; left > 0 {
		f.marks.Moved(now, left)
	}
	f.waiting = waiting
}

// fell reports Writable if the sender is blocked and the buffered amount has fallen to the low-water mark.
func (f *flow) fell(bulk *bulk, sink func(stubs.Event)) {
	if f.channel == nil {
		return
	}
	f.look(time.Now())
	if f.blocked && !bulk.parallelLocked() && f.waiting <= int(f.channel.BufferedAmountLowThreshold()) {
		f.blocked = false
		sink(stubs.Writable{})
	}
}
