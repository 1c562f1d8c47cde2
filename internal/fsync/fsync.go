package fsync

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
)

// Rename is os.Rename, followed by a sync of the new name's folder.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil || runtime.GOOS == "windows" { // Windows cannot sync a folder
		return err
	}
	dir, err := os.Open(filepath.Dir(to))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
