package host

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hyroute/hyroute/host/internal/streams"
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
	// Progress is called with 0 when the stream is accepted, and then with the number of bytes that have arrived. size
	// is -1 if unknown. Progress runs in the goroutine that called SendStream.
	Progress func(bytes, size int64)
	// Resumed is called before Progress if the receiver has kept the first bytes from an earlier attempt. Those bytes
	// are not sent again, but count as arrived.
	Resumed func(bytes int64)
	// Timeout is how long the other end may be unreachable: 30 s by default, an hour at most.
	Timeout time.Duration
	// From and RelayOnly are as in a Draft.
	From      string
	RelayOnly bool
}

// SendStream offers a stream, sends source once the receiver accepts, and waits until the receiver has read all of it.
// It returns the number of bytes that arrived. The error is an *Error, such as Declined or Interrupted.
//
// If the source is a regular *os.File, a *bytes.Reader, a *strings.Reader, or an *io.SectionReader with a Size in o, a
// failure leaves its position unchanged. Sending the source again resumes after the bytes that a [SaveFolder] or a
// browser has kept. Such a source is read a second time before its last bytes are sent, and the stream fails if the
// content has changed. A success leaves it at its end, where a further send fails with UnsupportedPayload.
//
// A receiver allows 256 concurrent streams from one runtime. Further streams wait until one ends.
//
// Ending ctx cancels the stream at both ends. A failure does not wait for a Read of source that is in progress.
func (r *Runtime) SendStream(ctx context.Context, to string, source io.Reader, o StreamOptions) (int64, error) {
	rest := remainder(source)
	offer, body, err := o.offer(r, source, rest != nil)
	if err != nil {
		return 0, err
	}
	if isUsedUp(rest) {
		err = errors.New("the source of the stream was already read to its end; seek to its start, or open it again")
		return 0, &Error{Code: UnsupportedPayload, To: to, Err: err}
	}
	remote, err := r.address(to)
	if err != nil {
		return 0, &Error{Code: BadAddress, To: to, Err: err}
	}
	transfer := streams.Transfer{
		From: o.From, To: remote.String(), Offer: offer, Encoded: body, Source: source,
		Progress: o.Progress, Resumed: o.Resumed, Reread: rereader(source, rest),
	}
	if rest != nil {
		transfer.Source = rest
	}
	n, err := r.streams.Send(ctx, transfer)
	if rest != nil && err == nil {
		source.(io.Seeker).Seek(n, io.SeekCurrent) // the stream has arrived, so an error from a closed file is ignored
	}
	return n, err
}

func (o StreamOptions) offer(r *Runtime, source io.Reader, seeks bool) (offer streams.Offer, body []byte, err error) {
	switch {
	case source == nil:
		return offer, nil, badOption("the source of a stream must not be nil")
	case o.Size < -1 || o.Size > streams.MaxSize:
		return offer, nil, badOption("StreamOptions.Size must be between -1 and 2^53-1, got %d", o.Size)
	case o.Timeout != 0 && o.Timeout < time.Millisecond || o.Timeout > streams.MaxTimeout:
		return offer, nil, badOption("the timeout of a stream must be between 1ms and 1h, got %v", o.Timeout)
	}
	name, size := describeSource(source)
	offer = streams.Offer{
		Name: cmp.Or(o.Name, name), Type: o.Type, RelayOnly: o.RelayOnly,
		Timeout: int64(milliseconds(cmp.Or(o.Timeout, defaultDeadline))),
	}
	size = cmp.Or(o.Size, size)
	if size >= 0 {
		offer.Size = &size
		offer.Resumable = seeks && size > streams.BlockSize
	}
	if o.Metadata != nil {
		if _, offer.Metadata, err = r.encode(&o.Metadata); err != nil { // a pointer is always encoded as JSON
			return offer, nil, metadataError(errors.Unwrap(err))
		}
	}
	if body, err = json.Marshal(offer); len(body) > streams.MaxBody && offer.Resumable {
		offer.Resumable = false // a name and metadata that fit only without this field are still accepted
		body, err = json.Marshal(offer)
	}
	if err != nil {
		err = metadataError(err)
	} else if len(body) > streams.MaxBody {
		err = fmt.Errorf("a stream's name and metadata take %d bytes: the limit is %d", len(body), streams.MaxBody)
		err = &Error{Code: TooBig, Err: err}
	}
	return offer, body, err
}

func metadataError(cause error) error {
	return &Error{Code: UnsupportedPayload, Err: fmt.Errorf("a stream's metadata: %w", cause)}
}

// remainder returns a view of the unread part of a source, or nil if the source can be read only once. It checks the
// concrete type and not the methods, because a wrapper that embeds a file may hash or change the bytes that it reads.
func remainder(source io.Reader) *io.SectionReader {
	switch source.(type) {
	case *bytes.Reader, *strings.Reader, *io.SectionReader:
	case *os.File:
		if _, size := describeSource(source); size < 0 {
			return nil
		}
	default:
		return nil
	}
	at, err := source.(io.Seeker).Seek(0, io.SeekCurrent)
	if err != nil {
		return nil
	}
	return io.NewSectionReader(source.(io.ReaderAt), at, math.MaxInt64)
}

// isUsedUp reports whether a result of remainder is empty because its source has been read.
func isUsedUp(rest *io.SectionReader) bool {
	if rest == nil {
		return false
	}
	if _, start, _ := rest.Outer(); start == 0 {
		return false
	}
	n, err := rest.ReadAt(make([]byte, 1), 0)
	return n == 0 && err == io.EOF
}

// rereader returns the function for Transfer.Reread, which reads the source a second time to detect changes. It returns
// nil if the source does not allow that. rest is the result of remainder for the source.
func rereader(source io.Reader, rest *io.SectionReader) func() io.ReaderAt {
	if rest != nil {
		return func() io.ReaderAt { return rest }
	}
	file, ok := source.(*os.File)
	if !ok {
		return nil
	}
	at, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil
	}
	// A file with size 0 may be filled before it is read, so the size is checked again later. A file in /proc keeps
	// size 0 and may differ at each read, so it is not compared.
	return func() io.ReaderAt {
		if _, size := describeSource(file); size < 0 {
			return nil
		}
		return io.NewSectionReader(file, at, math.MaxInt64)
	}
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
