package workers

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/internal/fsync"
)

const (
	listeningFile = "hyroute.objects"
	removedFile   = "hyroute.removed"
)

// A fileStore has one name on each line, so that damage costs only the names that it touches. Removed objects have a
// file of their own.
type fileStore struct {
	folder string
	names  map[string]bool // nil until the files are read
}

// NewFileStore returns the Store of a single node with a data folder.
func NewFileStore(folder string) Store { return &fileStore{folder: folder} }

// Load implements Store.
func (s *fileStore) Load(context.Context) (map[string]bool, error) {
	if s.names != nil {
		return s.names, nil
	}
	names := map[string]bool{}
	for file, prefix := range map[string]string{listeningFile: "", removedFile: removedPrefix} {
		text, err := os.ReadFile(filepath.Join(s.folder, file))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for line := range strings.Lines(string(text)) {
			if name := strings.TrimRight(line, "\r\n"); name != "" {
				names[prefix+name] = true
			}
		}
	}
	s.names = names
	return names, nil
}

// Change implements Store.
func (s *fileStore) Change(ctx context.Context, changes map[string]bool) error {
	names, err := s.Load(ctx)
	if err != nil {
		return err
	}
	apply(names, changes)
	for _, file := range []string{removedFile, listeningFile} { // a removal outlasts a crash between the two
		if len(linesOf(file, changes)) == 0 {
			continue
		}
		text := strings.Join(linesOf(file, names), "\n") + "\n"
		if err := fsync.WriteFile(filepath.Join(s.folder, file), []byte(text)); err != nil {
			return err
		}
	}
	return nil
}

// linesOf returns the sorted names of those entries that belong in a file.
func linesOf(file string, entries map[string]bool) (lines []string) {
	for entry := range entries {
		name, removed := strings.CutPrefix(entry, removedPrefix)
		if removed == (file == removedFile) {
			lines = append(lines, name)
		}
	}
	slices.Sort(lines)
	return lines
}
