package stomp

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"github.com/hyroute/hyroute/internal/stompheader"
	"github.com/hyroute/hyroute/node/internal/protocol/correlation"
	"io"
	"strconv"
	"strings"

	"github.com/hyroute/hyroute/node/internal/protocol/inbound"
)

// Frame is a STOMP frame. If a header is repeated, the first one applies (STOMP 1.2, "Repeated Header Entries").
type Frame struct {
	Command string
	Headers []Header
	Body    []byte
}

// Header is a frame header, with its key and value unescaped.
type Header struct{ Key, Value string }

// Get returns the value of the first header with the key, and whether there is such a header.
func (f *Frame) Get(key string) (value string, ok bool) {
	for i := range f.Headers {
		if f.Headers[i].Key == key {
			return f.Headers[i].Value, true
		}
	}
	return "", false
}

// Value returns the value of the first header with the key, or "" if there is none.
func (f *Frame) Value(key string) string {
	value, _ := f.Get(key)
	return value
}

// Limits bounds the size of a frame.
type Limits struct {
	Headers int // maximum number of headers in a frame
	Line    int // maximum length of a header line, in bytes
	Body    int // maximum length of the body, in bytes
}

// Errors that Reader.Read returns for an invalid frame. The stream cannot be read further after any of them.
var (
	ErrCommand = errors.New("stomp: unknown command")
	ErrHeader  = errors.New("stomp: a header has no colon")
	ErrNUL     = errors.New("stomp: NUL in the headers; they must end with an empty line")
	ErrHeaders = errors.New("stomp: too many headers, or a header is too long")
	ErrBody    = errors.New("stomp: the body is too long")
	ErrLength  = errors.New("stomp: content-length is not a valid number")
	ErrEnd     = errors.New("stomp: the frame does not end with a NUL")
)

// Reader reads frames from a stream. Version selects the header escapes. It starts as stompheader.V10, which has no escapes, as
// CONNECT requires.
type Reader struct {
	Version stompheader.Version
	Limits  Limits
	in      *inbound.Buffer
	line    []byte
	charge  inbound.Charge // memory charged for the most recent frame
}

// NewReader returns a Reader that reads from r and refuses frames that exceed l.
func NewReader(r io.Reader, l Limits) *Reader {
	return &Reader{Version: stompheader.V10, Limits: l, in: inbound.NewBuffer(r)}
}

// Buffered reports whether the Reader holds input that it has not parsed yet.
func (r *Reader) Buffered() bool { return r.in.Buffered() > 0 }

// Read reads the next frame. It skips empty lines before the frame, which are heart-beats.
func (r *Reader) Read() (*Frame, error) {
	r.charge.Release()
	if cap(r.line) > 4<<10 {
		r.line = nil
	}
	var command []byte
	for len(command) == 0 {
		var err error
		if command, err = r.readCommand(); err != nil {
			return nil, err
		}
	}
	f := &Frame{Command: knownCommand(command)}
	if f.Command == "" {
		return nil, fmt.Errorf("%w: %q", ErrCommand, command)
	}
	escaped := r.Version > stompheader.V10 && f.Command != "CONNECT" && f.Command != "CONNECTED"
	for {
		line, err := r.readLine(r.Limits.Line)
		if err != nil {
			return nil, err
		}
		if len(line) == 0 {
			break
		}
		if len(f.Headers) == r.Limits.Headers {
			return nil, ErrHeaders
		}
		key, value, ok := strings.Cut(string(line), ":")
		if !ok {
			return nil, fmt.Errorf("%w: %.40q", ErrHeader, line)
		}
		if escaped {
			if key, err = stompheader.Unescape(r.Version, key); err == nil {
				value, err = stompheader.Unescape(r.Version, value)
			}
			if err != nil {
				return nil, fmt.Errorf("%w: %.40q", err, line)
			}
		}
		if f.Headers == nil {
			f.Headers = make([]Header, 0, 8)
		}
		f.Headers = append(f.Headers, Header{key, value})
	}
	return f, r.body(f)
}

// readCommand reads the first line of a frame. It fails as soon as the line is too long for a command, so that a client
// that does not speak STOMP gets an error immediately.
func (r *Reader) readCommand() ([]byte, error) {
	if err := r.in.Await(); err != nil {
		return nil, err
	}
	r.line = r.line[:0]
	for {
		c, err := r.in.ReadByte()
		if err != nil {
			if len(r.line) > 0 {
				err = unexpected(err)
			}
			return nil, err
		}
		r.line = append(r.line, c)
		if c == '\n' {
			return trimEnd(r.line), nil
		}
		if len(r.line) > longestCommand {
			return nil, fmt.Errorf("%w: %q", ErrCommand, r.line)
		}
	}
}

func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (r *Reader) body(f *Frame) error {
	if text, ok := f.Get("content-length"); ok {
		length, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return fmt.Errorf("%w: %.40q", ErrLength, text)
		}
		if int(length) > r.Limits.Body {
			return ErrBody
		}
		if f.Body, err = r.charge.ReadFull(r.in, int(length)); err != nil {
			return unexpected(err)
		}
		if end, err := r.in.ReadByte(); err != nil {
			return unexpected(err)
		} else if end != 0 {
			return ErrEnd
		}
		return nil
	}
	for {
		part, err := r.in.ReadSlice(0)
		if len(f.Body)+len(part) > r.Limits.Body+1 {
			return ErrBody
		}
		if err := r.charge.Grow(len(part)); err != nil {
			return err
		}
		f.Body = append(f.Body, part...)
		if err == nil {
			f.Body = f.Body[:len(f.Body)-1]
			return nil
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return unexpected(err)
		}
	}
}

// readLine returns a header line without its line ending. The result is valid until the next call. A NUL causes ErrNUL
// immediately, because a client that omitted the empty line after the headers may send nothing more.
func (r *Reader) readLine(limit int) ([]byte, error) {
	r.line = r.line[:0]
	for {
		if _, err := r.in.Peek(1); err != nil {
			return nil, unexpected(err)
		}
		part, err := r.in.Peek(r.in.Buffered())
		if err != nil {
			return nil, err
		}
		end := bytes.IndexByte(part, '\n') + 1
		if end > 0 {
			part = part[:end]
		}
		if bytes.IndexByte(part, 0) >= 0 {
			return nil, ErrNUL
		}
		if len(r.line)+len(part) > limit+2 {
			return nil, ErrHeaders
		}
		if err := r.charge.Grow(len(part)); err != nil {
			return nil, err
		}
		if _, err := r.in.Discard(len(part)); err != nil {
			return nil, err
		}
		if end > 0 && len(r.line) == 0 {
			return trimEnd(part), nil
		}
		r.line = append(r.line, part...)
		if end > 0 {
			return trimEnd(r.line), nil
		}
	}
}

func trimEnd(line []byte) []byte { return bytes.TrimSuffix(line[:len(line)-1], []byte("\r")) }

const longestCommand = 16

var commands = [...]string{
	"SEND", "ACK", "NACK", "SUBSCRIBE", "UNSUBSCRIBE", "BEGIN", "COMMIT", "ABORT", "DISCONNECT", "CONNECT", "STOMP",
	"MESSAGE", "RECEIPT", "ERROR", "CONNECTED",
}

func knownCommand(command []byte) string {
	for _, c := range commands {
		if string(command) == c {
			return c
		}
	}
	return ""
}

// appendHeader appends a header line. It omits a header that cannot be encoded: one that contains a NUL, which some
// clients take for the end of the frame, or in STOMP 1.0 one whose key contains a colon or a line break.
func appendHeader(b []byte, v stompheader.Version, key, value string) []byte {
	if strings.IndexByte(key, 0) >= 0 || strings.IndexByte(value, 0) >= 0 ||
		v == stompheader.V10 && strings.ContainsAny(key, ":\r\n") {
		return b
	}
	b = append(stompheader.AppendEscaped(b, v, key), ':')
	return append(stompheader.AppendEscaped(b, v, value), '\n')
}

// correlationCodec covers the characters that a header of this version loses.
func correlationCodec(v stompheader.Version) correlation.Codec {
	switch v {
	case stompheader.V10:
		return "\x00\r\n"
	case stompheader.V11:
		return "\x00\r"
	}
	return "\x00"
}

// Append appends the encoded frame to b. A non-empty body gets a content-length header, so it may contain any bytes.
func (f *Frame) Append(b []byte, v stompheader.Version) []byte {
	b = append(append(b, f.Command...), '\n')
	if f.Command == "CONNECT" || f.Command == "CONNECTED" {
		v = stompheader.V10 // these frames have no escapes, because the version is still being negotiated
	}
	for i := range f.Headers {
		b = appendHeader(b, v, f.Headers[i].Key, f.Headers[i].Value)
	}
	return append(append(append(appendLength(b, f.Body), '\n'), f.Body...), 0)
}

func appendLength(b, body []byte) []byte {
	if len(body) > 0 {
		b = append(strconv.AppendInt(append(b, "content-length:"...), int64(len(body)), 10), '\n')
	}
	return b
}
