package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/hyroute/hyroute/internal/filelock"
)

// These are the names of the files in a store's directory.
const (
	lockFile   = "lock"
	stateFile  = "state"
	newFile    = "state.new"
	lengthName = "length"
)

// keepBuffer is the capacity of the largest write buffer that is kept for reuse.
const keepBuffer = 1 << 20

// ErrInUse means that another process, or another runtime in this process, has the store open.
var ErrInUse = errors.New("another runtime uses it")

// State is the content of a store at the time it was opened.
type State struct {
	Base    []byte   // the checkpoint; nil if nothing has been stored yet
	Records [][]byte // the records that were appended after Base, in order
	Torn    int64    // the size of an incomplete last record, which Open has removed
	Lost    int64    // the number of bytes at the end that had been stored, and are missing or damaged
}

// Store is an open store. Only one goroutine at a time may use it.
type Store struct {
	dir    string
	sync   bool
	lock   *os.File
	file   *os.File // the state file; nil until there is a base
	length *lengthFile
	size   int64 // the size of the state file
	base   int64 // the offset at which the base record ends
	buf    []byte
	fatal  error

	rename func(from, to string) error // os.Rename, except in tests
}

// Open opens the store in dir, creates the directory if necessary, and returns the stored state. With sync, stored
// records survive a power failure; without sync, they survive only a crash of the process. The error wraps ErrInUse if
// the store is already open, and is a *DamageError if the state file is corrupt.
func Open(dir string, sync bool) (*Store, State, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, State{}, fmt.Errorf("store: %w", err)
	}
	lock, err := filelock.Open(filepath.Join(dir, lockFile))
	if errors.Is(err, filelock.ErrLocked) {
		return nil, State{}, fmt.Errorf("store: %s: %w", dir, ErrInUse)
	}
	if err != nil {
		return nil, State{}, fmt.Errorf("store: %w", err)
	}
	s := &Store{dir: dir, sync: sync, lock: lock, rename: os.Rename}
	state, err := s.read()
	if err == nil {
		state.Lost, err = s.checkLength()
	}
	if err != nil {
		s.Close()
		return nil, State{}, err
	}
	return s, state, nil
}

func (s *Store) path(name string) string { return filepath.Join(s.dir, name) }

func (s *Store) read() (State, error) {
	// Remove a new base that was never renamed into place. The old state file is still valid.
	if err := os.Remove(s.path(newFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return State{}, fmt.Errorf("store: %w", err)
	}
	f, err := os.OpenFile(s.path(stateFile), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return State{}, nil
	}
	if err != nil {
		return State{}, fmt.Errorf("store: %w", err)
	}
	s.file = f
	b, err := os.ReadFile(s.path(stateFile))
	if err != nil {
		return State{}, fmt.Errorf("store: %w", err)
	}
	records, whole, err := readRecords(s.path(stateFile), b)
	if err != nil {
		return State{}, err
	}
	torn := int64(len(b)) - whole
	if torn > 0 {
		if err := f.Truncate(whole); err != nil {
			return State{}, fmt.Errorf("store: discard an incomplete record: %w", err)
		}
	}
	if _, err := f.Seek(whole, 0); err != nil {
		return State{}, fmt.Errorf("store: %w", err)
	}
	s.size = whole
	s.base = int64(len(magic) + headerSize + len(records[0]))
	return State{Base: records[0], Records: records[1:], Torn: torn}, nil
}

// checkLength opens the length file and sets it to the current size. It returns how much shorter the state file is than
// when it was last written.
func (s *Store) checkLength() (lost int64, err error) {
	var noted int64
	if s.length, noted, err = openLength(s.path(lengthName)); err == nil {
		err = s.length.note(s.size)
	}
	if err != nil {
		return 0, fmt.Errorf("store: %w", err)
	}
	return max(0, noted-s.size), nil
}

// Append adds a record whose payload is the concatenation of parts. The store must have a base; see Replace. When
// Append returns nil, the record is as durable as Open describes. After an error the store refuses all writes, and the
// record may or may not be in it.
func (s *Store) Append(parts ...[]byte) error {
	if s.fatal != nil {
		return s.fatal
	}
	if s.file == nil {
		return s.fail(errors.New("store: Append called before the first Replace"))
	}
	s.buf = appendRecord(s.buf[:0], parts...)
	n := int64(len(s.buf))
	_, err := s.file.Write(s.buf)
	if cap(s.buf) > keepBuffer {
		s.buf = nil
	}
	if err == nil && s.sync {
		err = s.file.Sync()
	}
	if err == nil {
		err = s.length.note(s.size + n)
	}
	if err != nil {
		_ = s.file.Truncate(s.size) // if this fails, the next Open removes an incomplete record
		return s.fail(fmt.Errorf("store: %w", err))
	}
	s.size += n
	return nil
}

// Replace atomically replaces the base and all records with a new base. After an error the store stays usable with its
// previous content, unless the state file cannot be reopened or, with sync, the directory cannot be synced. In those
// cases the store refuses all writes.
func (s *Store) Replace(base []byte) error {
	if s.fatal != nil {
		return s.fatal
	}
	if len(base) > maxRecord {
		return fmt.Errorf("store: state of %d bytes exceeds the limit of %d", len(base), maxRecord)
	}
	f, err := os.OpenFile(s.path(newFile), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}
	b := appendRecord(append(make([]byte, 0, len(magic)+headerSize+len(base)), magic...), base)
	_, err = f.Write(b)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil && int64(len(b)) < s.size {
		err = s.length.shrink(int64(len(b)))
	}
	if err == nil {
		err = s.install(int64(len(b)))
	}
	if err != nil {
		os.Remove(s.path(newFile))
		return fmt.Errorf("store: %w", err)
	}
	if err := syncFolder(s.dir); err != nil && s.sync {
		return s.fail(fmt.Errorf("store: %w", err))
	}
	return nil
}

// install renames the new base over the state file and reopens that. Both files are closed during the rename, because
// Windows can neither rename nor replace an open file. If the rename fails, the old file stays in use.
func (s *Store) install(size int64) error {
	if s.file != nil {
		s.file.Close()
		s.file = nil
	}
	renameErr := s.rename(s.path(newFile), s.path(stateFile))
	if renameErr == nil {
		s.size = size
		s.base = size
	} else if s.size == 0 {
		return renameErr
	}
	var err error
	if s.file, err = os.OpenFile(s.path(stateFile), os.O_RDWR, 0); err == nil {
		_, err = s.file.Seek(s.size, io.SeekStart)
	}
	if err != nil {
		return s.fail(errors.Join(renameErr, err))
	}
	return renameErr
}

// syncFolder syncs a directory, which makes a rename in it durable. It does nothing on Windows, which cannot sync a
// directory.
func syncFolder(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// Grown returns the size in bytes of the records after the base, and the size of the file up to the end of the base.
func (s *Store) Grown() (records, base int64) { return s.size - s.base, s.base }

// fail makes all later writes fail with err, and returns err.
func (s *Store) fail(err error) error {
	s.fatal = err
	return err
}

// Close closes the files and releases the lock, so that the store can be opened again.
func (s *Store) Close() error {
	if s.fatal == nil {
		s.fatal = fs.ErrClosed
	}
	var err error
	if s.file != nil {
		err = s.file.Close()
		s.file = nil
	}
	if s.length != nil {
		err = errors.Join(err, s.length.file.Close())
		s.length = nil
	}
	if s.lock != nil {
		err = errors.Join(err, s.lock.Close()) // closing the file releases the lock
		s.lock = nil
	}
	return err
}
