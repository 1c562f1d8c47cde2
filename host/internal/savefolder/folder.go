package savefolder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/hyroute/hyroute/host/internal/streams"
)

const cleanupInterval = time.Hour

// A Folder stores files in one directory, under names that untrusted senders choose. It is safe for concurrent use.
type Folder struct {
	root        *os.Root
	saving      sync.RWMutex // read-locked by each save
	stopCleanup func()

	mu      sync.Mutex
	writers map[string]writer // by the key of their partial file
}

type writer struct {
	stream *streams.Incoming
	done   chan struct{}
}

// Open creates the folder if necessary, and checks that it is writable.
func Open(dir string) (*Folder, error) {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	deleteExpired(root)
	probe, err := createTemporary(root)
	if err != nil {
		root.Close()
		return nil, fmt.Errorf("cannot write to %s: %w", dir, withoutPath(err))
	}
	probe.close(false)
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		for ticks := time.Tick(cleanupInterval); ; {
			select {
			case <-ticks:
				deleteExpired(root)
			case <-ctx.Done():
				return
			}
		}
	}()
	return &Folder{root: root, stopCleanup: stop, writers: map[string]writer{}}, nil
}

// Close waits until the running saves have closed their files.
func (f *Folder) Close() error {
	f.saving.Lock()
	defer f.saving.Unlock()
	f.stopCleanup()
	return f.root.Close()
}

// Save stores the stream s, whose bytes it reads through content. If it resumes from a partial file, it first calls
// resumed with the number of bytes already stored. After a failure, size is the number of bytes kept for resuming.
func (f *Folder) Save(s *streams.Incoming, content io.Reader, resumed func(int64)) (path string, size int64, _ error) {
	f.saving.RLock()
	defer f.saving.RUnlock()
	key, err := s.Resumer.Key()
	if err != nil {
		return "", 0, err
	}
	var file *partial
	if key != "" {
		claimed := f.claim(key, s)
		if claimed {
			defer f.release(key)
			file = openPartial(f.root, key)
		}
	}
	if file == nil {
		if file, err = createTemporary(f.root); err != nil {
			return "", 0, withoutPath(err)
		}
	}
	if missing := s.Offer.Length() - file.size; !hasRoom(f.root, missing) {
		err = fmt.Errorf("%d more bytes do not fit: %w", missing, syscall.ENOSPC)
		s.CannotStore(err)
	} else if file.resumable {
		if err = file.resume(&s.Resumer); err == nil && file.size > 0 {
			resumed(file.size)
		}
	}
	if err == nil {
		_, err = io.CopyBuffer(file, content, make([]byte, 128<<10))
	}
	var name string
	if err == nil {
		name, err = file.publish(s.Offer.Name)
	}
	keep := err != nil && file.resumable && file.size >= streams.BlockSize && !s.Cancelled()
	file.close(keep)
	switch {
	case err == nil:
		return filepath.Join(f.root.Name(), name), file.size, nil
	case keep:
		size = file.size
	}
	return "", size, withoutPath(err)
}

// claim makes s the writer of the partial file with this key. It reports false if s ends first, or if another stream is
// writing the file and its sender is still alive.
func (f *Folder) claim(key string, s *streams.Incoming) bool {
	for s.Context().Err() == nil {
		f.mu.Lock()
		other, taken := f.writers[key]
		if !taken {
			f.writers[key] = writer{s, make(chan struct{})}
		}
		f.mu.Unlock()
		if !taken {
			return true
		}
		alive := other.stream.Alive()
		if alive {
			return false
		}
		select {
		case <-other.done:
		case <-s.Context().Done():
		}
	}
	return false
}

func (f *Folder) release(key string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	close(f.writers[key].done)
	delete(f.writers, key)
}

// withoutPath removes the local paths from a file error.
func withoutPath(err error) error {
	switch err.(type) {
	case *fs.PathError, *os.LinkError:
		return errors.Unwrap(err)
	}
	return err
}
