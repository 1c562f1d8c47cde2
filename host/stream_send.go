package host

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host/internal/streamwire"
)

// StreamOptions describe a stream to its receiver, and say how to send it.
type StreamOptions struct {
	Name string // default: the base name of a regular *os.File
	Type string // the media type
	// Size is the exact length, or -1 if that is unknown. With 0 it is taken from a regular *os.File or a reader with a
	// Len method, and is otherwise unknown.
	Size int64
	// Metadata is anything that json.Marshal takes.
	Metadata any
	// Progress is called with 0 when the stream is accepted, and then with the bytes that have arrived. size is -1 if
	// unknown. It runs in the goroutine that called SendStream.
	Progress func(bytes, size int64)
	// Timeout is how long the other end may be unreachable: 30 s by default, an hour at most.
	Timeout time.Duration
	// From and RelayOnly are as in a Draft.
	From      string
	RelayOnly bool
}

// SendStream offers a stream, sends source once the receiver accepts, and waits until the receiver has read all of it.
// It returns the number of bytes that arrived. The error is an *Error, such as Declined or Interrupted.
//
// Ending ctx cancels the stream at both ends. A failure does not wait for a Read of source that is in progress.
func (r *Runtime) SendStream(ctx context.Context, to string, source io.Reader, o StreamOptions) (int64, error) {
	offer, body, err := o.offer(source)
	if err != nil {
		return 0, err
	}
	remote, err := r.address(to)
	if err != nil {
		return 0, &Error{Code: BadAddress, To: to, Err: err}
	}
	var id [8]byte
	rand.Read(id[:]) // never fails
	link := newStreamLink(r, streamKey{id: binary.BigEndian.Uint64(id[:])}, o.From, remote.String(), offer)
	s := &outgoingStream{link: link, credited: newWakeup(), progressed: newWakeup()}
	link.onPacket = s.receive
	if ctx.Err() == nil && r.streams.add(link) {
		link.ask(streamwire.Packet{Kind: streamwire.KindOffer, Body: body})
		go s.copy(source)
	}
	if o.Progress == nil {
		o.Progress = func(int64, int64) {}
	}
	err = s.wait(ctx, o.Progress)
	return s.arrived.Load(), err
}

func (o StreamOptions) offer(source io.Reader) (offer streamwire.Offer, body []byte, err error) {
	switch {
	case source == nil:
		return offer, nil, badOption("the source of a stream must not be nil")
	case o.Size < -1 || o.Size > streamwire.MaxSize:
		return offer, nil, badOption("StreamOptions.Size must be between -1 and 2^53-1, got %d", o.Size)
	case o.Timeout != 0 && o.Timeout < time.Millisecond || o.Timeout > streamwire.MaxTimeout:
		return offer, nil, badOption("the timeout of a stream must be between 1ms and 1h, got %v", o.Timeout)
	}
	name, size := describeSource(source)
	offer = streamwire.Offer{
		Name: cmp.Or(o.Name, name), Type: o.Type, RelayOnly: o.RelayOnly,
		Timeout: int64(milliseconds(cmp.Or(o.Timeout, defaultDeadline))),
	}
	if size = cmp.Or(o.Size, size); size >= 0 {
		offer.Size = &size
	}
	if o.Metadata != nil {
		if _, offer.Metadata, err = encode(&o.Metadata); err != nil { // a pointer always travels as JSON
			return offer, nil, err
		}
	}
	if body, err = json.Marshal(offer); len(body) > streamwire.MaxBody {
		err = fmt.Errorf("a stream's name and metadata take %d bytes: the limit is %d", len(body), streamwire.MaxBody)
		err = &Error{Code: TooBig, Err: err}
	}
	return offer, body, err
}

// describeSource returns the name of a source, and the bytes left in it or -1.
func describeSource(source io.Reader) (name string, size int64) {
	switch s := source.(type) {
	case interface{ Len() int }:
		return "", int64(s.Len())
	case *os.File:
		info, err := s.Stat()
		if err != nil || !info.Mode().IsRegular() {
			break
		}
		name = filepath.Base(s.Name())
		// Files in /proc have content but a size of 0.
		if at, err := s.Seek(0, io.SeekCurrent); err == nil && info.Size() > 0 {
			return name, max(info.Size()-at, 0)
		}
	}
	return name, -1
}

// wakeup tells one waiting goroutine to look again.
type wakeup chan struct{}

func newWakeup() wakeup { return make(wakeup, 1) }

func (w wakeup) signal() {
	select {
	case w <- struct{}{}:
	default:
	}
}

// outgoingStream is the sending end: it reads the source as far as the receiver's credit reaches.
type outgoingStream struct {
	link                 *streamLink
	limit, sent, arrived atomic.Int64
	credited, progressed wakeup
}

func (s *outgoingStream) receive(p streamwire.Packet) {
	switch {
	case p.Kind == streamwire.KindCredit && p.Offset > s.limit.Load():
		s.limit.Store(p.Offset)
		s.credited.signal()
		s.progressed.signal()
	case p.Kind == streamwire.KindDone && s.link.inDoubt.Load():
		s.arrived.Store(s.sent.Load())
		s.link.end(errStreamFinished, nil)
	case p.Kind == streamwire.KindDone:
		s.link.fail("protocol", errors.New("confirmed before its end"))
	}
}

// wait reports progress until the stream has ended, and returns its outcome.
func (s *outgoingStream) wait(ctx context.Context, progress func(bytes, size int64)) error {
	link, reported := s.link, int64(-1)
	report := func(bytes int64) {
		if bytes > reported && s.limit.Load() > 0 {
			reported = bytes
			progress(bytes, link.offer.Length())
		}
	}
	for {
		select {
		case <-s.progressed:
		case <-link.ctx.Done():
		case <-ctx.Done():
			err := contextError(ctx)
			err.To, err.Maybe = link.remote, link.inDoubt.Load()
			link.abort("cancelled", "", err)
		}
		outcome := context.Cause(link.ctx)
		report(0)
		report(s.arrived.Load())
		if outcome == errStreamFinished {
			return nil
		} else if outcome != nil {
			return outcome
		}
	}
}

func (s *outgoingStream) copy(source io.Reader) {
	link := s.link
	buffer := make([]byte, streamwire.MaxBody)
	for s.creditAfter(0) > 0 { // the stream is accepted and has not ended
		n, err := source.Read(buffer)
		total := s.sent.Load() + int64(n)
		switch {
		case err != nil && err != io.EOF:
			link.abort("source-failed", "", link.failure("source-failed", err))
		case !link.offer.Allows(total, err == io.EOF):
			link.fail("size-mismatch", fmt.Errorf("read %d bytes, expected %d", total, link.offer.Length()))
		default:
			for rest := buffer[:n]; len(rest) > 0 && !link.ended.Load(); {
				rest = rest[s.write(rest):]
			}
		}
		if err == io.EOF && !link.ended.Load() {
			link.inDoubt.Store(true)
			link.send(streamwire.Packet{Kind: streamwire.KindEnd, Offset: total}, postWatcher{})
			return
		}
	}
}

// creditAfter waits until bytes after offset may be sent, and returns how many; 0 if the stream has ended.
func (s *outgoingStream) creditAfter(offset int64) int64 {
	for !s.link.ended.Load() {
		if room := s.limit.Load() - offset; room > 0 {
			return room
		}
		select {
		case <-s.credited:
		case <-s.link.ctx.Done():
		}
	}
	return 0
}

// write sends as much of piece as the credit allows, and returns that length; 0 if the stream has ended.
func (s *outgoingStream) write(piece []byte) int {
	if piece = piece[:min(int64(len(piece)), s.creditAfter(s.sent.Load()))]; len(piece) == 0 {
		return 0
	}
	free := s.link.runtime.streams.pacer.acquire(s.link.ctx, s.link.remote)
	if free == nil {
		return 0
	}
	packet := streamwire.Packet{Kind: streamwire.KindData, Offset: s.sent.Load(), Body: piece}
	end := s.sent.Add(int64(len(piece)))
	s.link.send(packet, postWatcher{left: free, settled: func(err error) {
		if free(); err == nil && end > s.arrived.Load() {
			s.arrived.Store(end)
			s.progressed.signal()
		}
	}})
	return len(piece)
}
