package store

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
)

const lengthDigits = 16

// A lengthFile records the length of the state file, because nothing else would reveal a truncation between two
// records. The length is written after the state file grows and before it shrinks, so a crash of the process never
// leaves the recorded length too large.
type lengthFile struct {
	file *os.File
	buf  []byte
}

// openLength opens or creates the length file. It also returns the recorded length, or 0 if none can be read.
func openLength(path string) (*lengthFile, int64, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, 0, err
	}
	text, _ := io.ReadAll(io.LimitReader(f, lengthDigits))
	length, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	return &lengthFile{file: f}, length, nil
}

func (l *lengthFile) note(length int64) error {
	l.buf = fmt.Appendf(l.buf[:0], "%*d\n", lengthDigits, length)
	_, err := l.file.WriteAt(l.buf, 0)
	return err
}

// shrink records and syncs a smaller length. It must be called before a shorter file replaces the state file.
func (l *lengthFile) shrink(length int64) error {
	if err := l.note(length); err != nil {
		return err
	}
	return l.file.Sync()
}
