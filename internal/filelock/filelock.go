package filelock

import (
	"errors"
	"os"
)

// ErrLocked says that the file is locked already.
var ErrLocked = errors.New("the file is locked")

// Lock locks an open file until it is closed or the process ends.
func Lock(f *os.File) error { return lock(f) }

// Open opens or creates a file, and locks it until it is closed or the process ends.
func Open(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := lock(f); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}
