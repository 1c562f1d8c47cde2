package workers

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/internal/fsync"
)

// A fileStore has one name on each line, so that damage costs only the names that it touches.
type fileStore struct {
	path  string
	names map[string]bool // nil until the file is read
}

// NewFileStore returns the Store of a single node with a data folder.
func NewFileStore(folder string) Store {
	return &fileStore{path: filepath.Join(folder, "hyroute.objects")}
}

// Load implements Store.
func (s *fileStore) Load(context.Context) (map[string]bool, error) {
	if s.names != nil {
		return s.names, nil
	}
	text, err := os.ReadFile(s.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	s.names = map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if name := strings.TrimRight(line, "\r\n"); name != "" {
			s.names[name] = true
		}
	}
	return s.names, nil
}

// Change implements Store.
func (s *fileStore) Change(ctx context.Context, changes map[string]bool) error {
	names, err := s.Load(ctx)
	if err != nil {
		return err
	}
	apply(names, changes)
	text := strings.Join(slices.Sorted(maps.Keys(names)), "\n") + "\n"
	return fsync.WriteFile(s.path, []byte(text))
}
