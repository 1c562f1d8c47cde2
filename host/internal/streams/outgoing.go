package streams

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
)

// Bounds of the backoff between offers to a receiver that has too many open streams.
const (
	firstOfferPause = 100 * time.Millisecond
	maxOfferPause   = 2 * time.Second
)

// A wakeup signals one waiting goroutine to check its condition again.
type wakeup chan struct{}

func newWakeup() wakeup { return make(wakeup, 1) }

func (w wakeup) signal() {
	select {
	case w <- struct{}{}:
	default:
	}
}

// wait reports false if ctx ends first.
func (w wakeup) wait(ctx context.Context) bool {
	select {
	case <-w:
		return true
	case <-ctx.Done():
		return false
	}
}

// outgoing is the sending end of a stream. It sends the source as far as the receiver's credit allows.
type outgoing struct {
	link                   *link
	limit, sent, arrived   atomic.Int64
	asked, hashed, skipped atomic.Int64 // the offsets of CHECK, HASH and SKIP
	credited, progressed   wakeup
	reread                 func() io.ReaderAt // nil once the source is verified, or if it cannot be
	read                   Checksums          // covers the bytes that were skipped or sent; only run uses it
}

// run waits until fewer than MaxPerSender streams to the address are open, repeats the offer until the receiver has
// room, and sends the source.
func (s *outgoing) run(offer []byte, source io.Reader) {
	link := s.link
	free := link.owner.turns.acquire(link.ctx, link.remote)
	if free == nil {
		return
	}
	context.AfterFunc(link.released, free)
	for pause := firstOfferPause; !s.offer(offer); pause = min(2*pause, maxOfferPause) {
		if !layer.Sleep(link.ctx, link.owner.port, pause) {
			return
		}
	}
	link.keepAlive()
	if link.offer.Resumable {
		s.sendHashes(source.(io.ReaderAt))
		s.read.truncate(s.skipped.Load())
		source = io.NewSectionReader(source.(io.ReaderAt), s.skipped.Load(), math.MaxInt64)
	}
	s.copy(source)
}

// offer sends the offer once, and reports whether the receiver had room for the stream.
func (s *outgoing) offer(body []byte) bool {
	link := s.link
	free := link.owner.queued.acquire(link.ctx, link.remote)
	if free == nil {
		return false
	}
	defer free()
	link.known.Store(true)
	if link.ended.Load() {
		return false
	}
	answered := newWakeup()
	link.ask(Packet{Kind: KindOffer, Body: body}, free, answered.signal)
	return answered.wait(link.ctx) && link.known.Load()
}

func (s *outgoing) receive(p Packet) {
	switch {
	case p.Kind == KindCredit && p.Offset > s.limit.Load():
		s.limit.Store(p.Offset)
		s.credited.signal()
		s.progressed.signal()
	case p.Kind == KindCheck && s.link.offer.Resumable:
		s.asked.Store(max(s.asked.Load(), min(p.Offset, s.link.offer.Length())))
		s.credited.signal()
	case p.Kind == KindSkip && s.limit.Load() == 0 && s.compared(p.Offset):
		s.skipped.Store(p.Offset)
		s.sent.Store(p.Offset)
		s.arrived.Store(p.Offset)
	case p.Kind == KindCheck || p.Kind == KindSkip:
		s.link.fail("protocol", errors.New("the stream cannot be resumed there"))
	case p.Kind == KindDone && s.link.inDoubt.Load():
		s.arrived.Store(s.sent.Load())
		s.link.end(errFinished, nil)
	case p.Kind == KindDone:
		s.link.fail("protocol", errors.New("confirmed before its end"))
	}
}

// compared reports whether offset is 0, or the end of a block whose hash was sent.
func (s *outgoing) compared(offset int64) bool {
	hashed := s.hashed.Load()
	return offset == hashed || offset >= 0 && offset < hashed && offset%BlockSize == 0
}

// wait reports progress until the stream has ended, and returns its outcome.
func (s *outgoing) wait(ctx context.Context, transfer Transfer) error {
	link := s.link
	reported := int64(-1)
	report := func(bytes int64) {
		if bytes <= reported {
			return
		}
		if skipped := s.skipped.Load(); reported < 0 && skipped > 0 && transfer.Resumed != nil {
			transfer.Resumed(skipped)
		}
		reported = bytes
		if transfer.Progress != nil {
			transfer.Progress(bytes, link.offer.Length())
		}
	}
	for {
		select {
		case <-s.progressed:
		case <-link.ctx.Done():
		case <-ctx.Done():
			err := layer.WaitError(ctx, link.owner.port)
			err.To = link.remote
			err.Maybe = link.inDoubt.Load()
			link.abort("cancelled", "", err)
		}
		outcome := context.Cause(link.ctx)
		if s.limit.Load() > 0 {
			report(0)
			report(s.skipped.Load())
			report(s.arrived.Load())
		}
		if outcome == errFinished {
			return nil
		} else if outcome != nil {
			return outcome
		}
	}
}

// sendHashes sends the block hashes that the receiver asks for, until the receiver accepts the stream.
func (s *outgoing) sendHashes(source io.ReaderAt) {
	link := s.link
	blocks := blockHasher{source: source, size: link.offer.Length()}
	for s.limit.Load() == 0 && !link.ended.Load() {
		if blocks.offset >= s.asked.Load() {
			s.credited.wait(link.ctx)
			continue
		}
		hash, err := blocks.next()
		if err != nil {
			s.sourceFailed(err)
			return
		}
		s.read.Add(blocks.block)
		free := link.owner.queued.acquire(link.ctx, link.remote)
		if free != nil {
			s.hashed.Store(blocks.offset)
			link.send(Packet{Kind: KindHash, Offset: blocks.offset, Body: hash[:]}, free, func(error) { free() })
		}
	}
}

func (s *outgoing) sourceFailed(err error) {
	if err == io.EOF {
		s.link.fail("size-mismatch", fmt.Errorf("the source has less than %d bytes", s.link.offer.Length()))
	} else {
		s.link.abort("source-failed", "", s.link.failure("source-failed", err))
	}
}

func (s *outgoing) copy(source io.Reader) {
	link := s.link
	if s.creditAfter(0) == 0 {
		return
	}
	buffer := make([]byte, MaxBody)
	packets := coalescer{send: s.writeAll}
	total := s.sent.Load()
	for !link.ended.Load() {
		n, err := source.Read(buffer)
		total += int64(n)
		switch {
		case err != nil && err != io.EOF:
			packets.wait()
			s.sourceFailed(err)
		case !link.offer.Allows(total, err == io.EOF):
			link.fail("size-mismatch", fmt.Errorf("read %d bytes, expected %d", total, link.offer.Length()))
		default:
			s.track(buffer[:n], err == io.EOF || total == link.offer.Length())
			packets.write(buffer[:n])
		}
		if err == io.EOF {
			break
		}
	}
	packets.wait()
	if !link.ended.Load() {
		link.inDoubt.Store(true)
		link.send(Packet{Kind: KindEnd, Offset: total}, nil, nil)
	}
}

// track adds a piece that is about to be sent to the checksums. Before the last piece, it fails the stream if the
// source has changed. Even a receiver that only counts bytes therefore never mistakes a mix of versions for a complete
// file.
func (s *outgoing) track(piece []byte, last bool) {
	if s.reread == nil {
		return
	}
	s.read.Add(piece)
	if !last {
		return
	}
	source := s.reread()
	s.reread = nil
	if source == nil {
		return
	}
	if _, err := s.read.Verify(s.link.ctx, source); err != nil {
		s.sourceFailed(err)
	}
}

// creditAfter waits until bytes after offset may be sent, and returns how many; 0 if the stream has ended.
func (s *outgoing) creditAfter(offset int64) int64 {
	for !s.link.ended.Load() {
		if room := s.limit.Load() - offset; room > 0 {
			return room
		}
		s.credited.wait(s.link.ctx)
	}
	return 0
}

// writeAll sends all of piece, unless the stream ends first.
func (s *outgoing) writeAll(piece []byte) {
	for len(piece) > 0 && !s.link.ended.Load() {
		piece = piece[s.write(piece):]
	}
}

// write sends as much of piece as the credit allows, and returns that length; 0 if the stream has ended.
func (s *outgoing) write(piece []byte) int {
	piece = piece[:min(int64(len(piece)), int64(s.link.bodySize()), s.creditAfter(s.sent.Load()))]
	if len(piece) == 0 {
		return 0
	}
	free := s.link.owner.queued.acquire(s.link.ctx, s.link.remote)
	if free == nil {
		return 0
	}
	packet := Packet{Kind: KindData, Offset: s.sent.Load(), Body: piece}
	end := s.sent.Add(int64(len(piece)))
	s.link.send(packet, free, func(err error) {
		free()
		if err == nil && end > s.arrived.Load() {
			s.arrived.Store(end)
			s.progressed.signal()
		}
	})
	return len(piece)
}
