package fsync

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
)

// Rename is os.Rename, followed by a sync of the new name's folder.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return Dir(filepath.Dir(to))
}

// Dir syncs the names in a folder. It does nothing on Windows, which cannot sync a folder.
func Dir(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
