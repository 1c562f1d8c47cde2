package durable

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
)

const (
	unlimited   = 1 << 60
	ballastName = "reserve"
	writeMargin = 256 << 10 // for NATS's own files
)

// space tracks the free space for the stream. NATS stops a stream at its first failed write, so the disk must never
// fill up. New messages therefore leave a reserve, and a ballast file is deleted if another program uses up that
// reserve.
type space struct {
	options Options
	account *account // set only for external servers, which have no data folder

	free, reserve atomic.Int64
	// ballast is the size of the ballast file. It counts as free, because the file is deleted if a write needs the
	// space.
	ballast  atomic.Int64
	refusals atomic.Int64 // writes refused for JetStream's storage limits since the last measurement

	mu   sync.Mutex // guards the ballast file
	full bool       // as last logged
}

func newSpace(js jetstream.JetStream, o Options) *space {
	s := &space{options: o}
	if o.Dir == "" {
		s.account = newAccount(js, o)
		s.free.Store(unlimited)
	}
	return s
}

// FreeBytes returns the free space on the disk that holds dir.
func FreeBytes(dir string) int64 {
	free, _ := diskSpace(dir)
	return free
}

func reserveOf(total int64) int64 { return min(max(total/8, 3<<20), 32<<20) }

func (s *space) get() (free, reserve int64) {
	if s.refusals.Load() > 0 {
		return 0, s.reserve.Load()
	}
	return s.free.Load() + s.ballast.Load(), s.reserve.Load()
}

// claim deducts a write of that size from the free space. It returns an error if the write could fill the disk.
func (s *space) claim(size int) error {
	if s.options.Dir == "" {
		s.free.Add(-int64(size))
		return nil
	}
	needed := 2*int64(size) + writeMargin // a replica writes it to the Raft log too
	free, total := diskSpace(s.options.Dir)
	if free < needed+reserveOf(total)/2 {
		free = s.measureDisk(needed)
	}
	s.free.Store(free - int64(size))
	if free < needed {
		return fmt.Errorf("the disk of %s is full", s.options.Dir)
	}
	return nil
}

// prepare deletes the ballast if NATS needs the space to write size bytes by itself, as when it rewrites a file.
func (s *space) prepare(size int64) {
	if s.options.Dir != "" && s.free.Load() < size+writeMargin {
		s.free.Store(s.measureDisk(size + writeMargin))
	}
}

// observe records the result of a write. If JetStream was full, new messages are refused, and on external servers the
// ballast shrinks to make room for the next attempt.
func (s *space) observe(ctx context.Context, err error) {
	if err == nil && s.account == nil {
		s.refusals.Store(0)
	} else if natsconn.Full(err) {
		s.refusals.Add(1)
		if s.account != nil {
			s.account.ballast.MakeRoom(ctx, err)
		}
	}
}

// refresh measures again, and logs a change between full and not full.
func (s *space) refresh(ctx context.Context) {
	if s.options.Dir != "" {
		s.free.Store(s.measureDisk(0))
	} else {
		s.measureAccount(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	free, reserve := s.get()
	if full := free < reserve+writeMargin; full != s.full {
		s.full = full
		if full {
			s.options.Logger.Error("the disk is full: sends are refused until there is room",
				"freeBytes", free, "reservedBytes", reserve)
		} else {
			s.options.Logger.Info("the disk has room again", "freeBytes", free)
		}
	}
}

// measureDisk deletes or recreates the ballast as space requires, and returns the free bytes.
func (s *space) measureDisk(needed int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	free, total := diskSpace(s.options.Dir)
	reserve := reserveOf(total)
	path := filepath.Join(s.options.Dir, ballastName)
	size := min(reserve, 8<<20)
	info, err := os.Stat(path)
	present := err == nil && info.Size() == size
	if !present && free >= needed+reserve+size {
		present = writeBallast(path, size) == nil
	}
	if present && free >= needed+reserve/2 {
		s.ballast.Store(size)
	} else {
		s.ballast.Store(0)
		os.Remove(path)
	}
	s.reserve.Store(reserve + size) // new messages must not use the ballast's space
	free, _ = diskSpace(s.options.Dir)
	return free
}

func writeBallast(path string, size int64) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.CopyN(file, rand.Reader, size) // a compressing file system would not store zeros
	return errors.Join(err, file.Close())
}

// measureAccount measures the space on external servers. If that fails, the last measurement stays in effect.
func (s *space) measureAccount(ctx context.Context) {
	refusals := s.refusals.Load()
	free, reserve, err := s.account.measure(ctx, refusals > 0)
	if err == nil {
		s.free.Store(free)
		s.reserve.Store(reserve)
		s.refusals.CompareAndSwap(refusals, 0)
	}
}
