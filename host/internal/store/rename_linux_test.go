package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// renameLikeWindows refuses to rename or replace a file that this process has open.
func renameLikeWindows(from, to string) error {
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	for _, descriptor := range descriptors {
		if path, _ := os.Readlink(descriptor); path == from || path == to {
			return fmt.Errorf("%s is open", path)
		}
	}
	return os.Rename(from, to)
}

func TestReplace(t *testing.T) {
	for name, test := range map[string]struct {
		rename func(from, to string) error
		err    error
		want   string
	}{
		"renames only closed files":   {renameLikeWindows, nil, "new [b]"},
		"goes on when a rename fails": {func(_, _ string) error { return fs.ErrPermission }, fs.ErrPermission, "old [a b]"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s, _, err := Open(dir, false)
			if err != nil {
				t.Fatal(err)
			}
			before := errors.Join(s.Replace([]byte("old")), s.Append([]byte("a")))
			s.rename = test.rename
			if err := s.Replace([]byte("new")); !errors.Is(err, test.err) {
				t.Errorf("Replace: %v, want %v", err, test.err)
			}
			if err := errors.Join(before, s.Append([]byte("b")), s.Close()); err != nil {
				t.Fatal(err)
			}
			s, state, err := Open(dir, false)
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			if got := fmt.Sprintf("%s %s", state.Base, state.Records); got != test.want {
				t.Errorf("the store holds %s, want %s", got, test.want)
			}
		})
	}
}
