package archive

import (
	"bufio"
	"crypto/ed25519"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"slices"
	"time"
)

// Format is the version of the archive's layout.
const Format = 1

const (
	magic      = "hyroute archive\n"
	bufferSize = 256 << 10
)

// The types of frame.
const (
	headerFrame byte = 'H'
	recordFrame byte = 'R'
	endFrame    byte = 'E'
)

// Errors of a Reader.
var (
	ErrNoArchive = errors.New("this is not an archive of hyroute export; if it is compressed, unpack it first")
	ErrShort     = errors.New("the archive is cut short")
	ErrDamaged   = errors.New("the archive is damaged")
	ErrNewer     = errors.New("a newer version of hyroute wrote the archive")
)

// A Header describes an archive.
type Header struct {
	Format  int       `json:"format"`
	Journal int       `json:"journal"` // the format of the records
	Domain  string    `json:"domain"`
	Created time.Time `json:"created"`
	Key     []byte    `json:"key,omitempty"` // the seed of the node's private key
}

// A checksum covers all frames so far, so that it also shows a frame that is missing, repeated or out of place.
type checksum uint32

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (c *checksum) add(b []byte) []byte {
	*c = checksum(crc32.Update(uint32(*c), castagnoli, b))
	return binary.BigEndian.AppendUint32(nil, uint32(*c))
}

// A Writer writes an archive, which is valid only after Close.
type Writer struct {
	out *bufio.Writer
	sum checksum
}

// NewWriter writes the header, with this package's Format.
func NewWriter(out io.Writer, h Header) (*Writer, error) {
	h.Format = Format
	text, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}
	w := &Writer{out: bufio.NewWriterSize(out, bufferSize)}
	w.out.WriteString(magic)
	return w, w.frame(headerFrame, text)
}

// Record appends a record of the journal.
func (w *Writer) Record(record []byte) error { return w.frame(recordFrame, record) }

// Close marks the archive as complete.
func (w *Writer) Close() error {
	if err := w.frame(endFrame, nil); err != nil {
		return err
	}
	return w.out.Flush()
}

func (w *Writer) frame(kind byte, payload []byte) (err error) {
	if uint64(len(payload)) > math.MaxUint32 {
		return fmt.Errorf("a record of %d bytes is too large for an archive", len(payload))
	}
	for _, part := range [][]byte{binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(payload))), payload} {
		w.out.Write(part) // the next write repeats its error
		_, err = w.out.Write(w.sum.add(part))
	}
	return err
}

// A Reader reads an archive. It returns only data whose checksum is correct.
type Reader struct {
	Header

	in     *bufio.Reader
	sum    checksum
	offset int64
	buffer []byte
}

// NewReader reads the header. journal is the highest format of records that the caller can use.
func NewReader(in io.Reader, journal int) (*Reader, error) {
	r := &Reader{in: bufio.NewReaderSize(in, bufferSize)}
	start, err := r.read(len(magic))
	if string(start) != magic[:len(start)] {
		return nil, ErrNoArchive
	} else if err != nil {
		return nil, err
	}
	kind, text, err := r.frame()
	if err != nil {
		return nil, err
	}
	switch err := json.Unmarshal(text, &r.Header); {
	case r.Format > Format || r.Journal > journal:
		return nil, fmt.Errorf("%w: it has format %d with journal format %d, and this version reads %d with %d",
			ErrNewer, r.Format, r.Journal, Format, journal)
	case err != nil, kind != headerFrame, r.Format < 1, r.Key != nil && len(r.Key) != ed25519.SeedSize:
		return nil, fmt.Errorf("%w: its header is malformed", ErrDamaged)
	}
	return r, nil
}

// Records visits all records. A record is valid only during its visit. Records returns nil only if the whole archive
// was intact.
func (r *Reader) Records(visit func(record []byte) error) error {
	for {
		switch kind, payload, err := r.frame(); {
		case err != nil:
			return err
		case kind == endFrame:
			return r.expectEnd()
		case kind != recordFrame:
			return fmt.Errorf("%w: unknown frame type %d before byte %d", ErrDamaged, kind, r.offset)
		default:
			if err := visit(payload); err != nil {
				return err
			}
		}
	}
}

// expectEnd refuses data after the end frame, such as a second archive, which would otherwise be lost.
func (r *Reader) expectEnd() error {
	switch _, err := r.in.ReadByte(); err {
	case io.EOF:
		return nil
	case nil:
		return fmt.Errorf("%w: more data follows its end at byte %d", ErrDamaged, r.offset)
	default:
		return err
	}
}

func (r *Reader) frame() (kind byte, payload []byte, err error) {
	head, err := r.checked(5)
	if err != nil {
		return 0, nil, err
	}
	kind = head[0]
	size := int64(binary.BigEndian.Uint32(head[1:]))
	if size > math.MaxInt/2 {
		return 0, nil, fmt.Errorf("a record of %d bytes is too large for a 32-bit system", size)
	}
	payload, err = r.checked(int(size))
	return kind, payload, err
}

// checked reads n bytes and the checksum behind them.
func (r *Reader) checked(n int) ([]byte, error) {
	b, err := r.read(n + 4)
	if err != nil {
		return nil, err
	}
	sum := r.sum.add(b[:n])
	if !slices.Equal(sum, b[n:]) {
		return nil, fmt.Errorf("%w: wrong checksum before byte %d", ErrDamaged, r.offset)
	}
	return b[:n], nil
}

// read reads n bytes. It grows the buffer only as data arrives, because a damaged frame may claim any length.
func (r *Reader) read(n int) ([]byte, error) {
	for r.buffer = r.buffer[:0]; len(r.buffer) < n; {
		have := len(r.buffer)
		step := min(n-len(r.buffer), bufferSize)
		r.buffer = slices.Grow(r.buffer, step)
		got, err := io.ReadFull(r.in, r.buffer[have:have+step])
		r.buffer = r.buffer[:have+got]
		r.offset += int64(got)
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			err = fmt.Errorf("%w: it ends after %d bytes", ErrShort, r.offset)
		}
		if err != nil {
			return r.buffer, err
		}
	}
	return r.buffer, nil
}
