package durable

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

// A record in a file of NATS begins with its length and its sequence, both little-endian and with flags.
const (
	recordStart    = 4 + 8
	recordOverhead = 30 // without the subject
	headersFlag    = 1 << 31
	markerFlags    = 3 << 62
)

// BlobFiles reads the files in which an embedded server keeps the stream of blobs. It implements blob.Files for a
// single node, and is safe for concurrent use.
type BlobFiles struct {
	folder  natsfiles.Folder
	stream  string
	dir     string // of the block files
	subject string

	mu      sync.Mutex
	scanned map[string]blob.File // by name; valid while the size is the same
}

// NewBlobFiles returns the BlobFiles of the data folder o.Dir, which must be set.
func NewBlobFiles(o Options) *BlobFiles {
	folder := natsfiles.Folder(o.Dir)
	dir, _ := folder.BlocksOf(o.BlobStream)
	return &BlobFiles{folder: folder, stream: o.BlobStream, dir: dir, subject: o.BlobSubject}
}

// Overhead implements blob.Files.
func (b *BlobFiles) Overhead() int { return recordOverhead + len(b.subject) }

// Replicated implements blob.Files.
func (b *BlobFiles) Replicated() bool { return false }

// Size implements blob.Files.
func (b *BlobFiles) Size(context.Context) (total int64, err error) {
	infos, err := b.folder.StatBlocks(b.stream)
	for _, info := range infos {
		total += info.Size()
	}
	return total, err
}

// List implements blob.Files.
func (b *BlobFiles) List(ctx context.Context) (files []blob.File, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	infos, err := b.folder.StatBlocks(b.stream)
	if err != nil {
		return nil, err
	}
	scanned := map[string]blob.File{}
	for _, info := range infos {
		f := b.scanned[info.Name()]
		if f.Size != info.Size() {
			f, err = scanFile(filepath.Join(b.dir, info.Name()))
		}
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		scanned[info.Name()] = f
		files = append(files, f)
	}
	b.scanned = scanned
	return files, nil
}

// ListCopies implements blob.Files.
func (b *BlobFiles) ListCopies(ctx context.Context) (copies map[string][]blob.File, total int, err error) {
	files, err := b.List(ctx)
	return map[string][]blob.File{"": files}, 1, err
}

// scanFile describes a block file. It reads only the record headers, up to the first unfinished or damaged record. A
// wrong result could waste writes but never loses data, because it only decides which parts move.
func scanFile(path string) (f blob.File, err error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err != nil {
		return f, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return f, err
	}
	f.Size = info.Size()
	var window []byte // the bytes already read, starting at offset
	buffer := make([]byte, 4<<10)
	for offset := int64(0); offset+recordOverhead <= f.Size; {
		if len(window) < recordStart {
			n, err := file.ReadAt(buffer, offset)
			if err != nil && !errors.Is(err, io.EOF) {
				return f, err
			}
			clear(buffer[n:])
			window = buffer
		}
		length := int64(binary.LittleEndian.Uint32(window) &^ headersFlag)
		sequence := binary.LittleEndian.Uint64(window[4:])
		if length < recordOverhead || offset+length > f.Size {
			break
		}
		if sequence&markerFlags == 0 && sequence > f.Last {
			f.First, f.Last = cmp.Or(f.First, sequence), sequence
			f.MessageBytes += length
		}
		offset += length
		window = window[min(length, int64(len(window))):]
	}
	return f, nil
}
