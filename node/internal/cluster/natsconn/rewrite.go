package natsconn

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/fsync"
	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

// parallelSyncs lets a slow disk combine the syncs of several files, and needs few descriptors.
const parallelSyncs = 8

// rewriteUnsynced stores again what a stopped server in dir may have written without a successful sync: the last block
// file of each stream and Raft log, and, unless since is zero, every file that was changed since then.
//
// After a failed sync, Linux keeps the data readable in its cache but never writes it, and later syncs succeed. NATS
// would find those records and count them as stored. The cache outlives the process, so every start needs this.
func rewriteUnsynced(dir string, since time.Time) error {
	var list unsynced
	if err := list.add(dir, since); err != nil {
		return err
	}
	if err := forEachPath(list.files, rewriteInPlace); err != nil {
		return err
	}
	return forEachPath(list.dirs, fsync.Dir)
}

// unsynced lists the paths that may differ from what is on the disk.
type unsynced struct{ files, dirs []string }

func (u *unsynced) add(dir string, since time.Time) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	u.dirs = append(u.dirs, dir)
	last := natsfiles.LastBlock(entries)
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		switch {
		case entry.IsDir():
			err = u.add(path, since)
		case entry.Name() == last, changedSince(entry, since):
			u.files = append(u.files, path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func changedSince(entry fs.DirEntry, since time.Time) bool {
	if since.IsZero() {
		return false
	}
	info, err := entry.Info()
	return err != nil || !info.ModTime().Before(since)
}

// rewriteInPlace writes a file's bytes over themselves, and syncs them. Unlike a copy, that needs no free space on most
// file systems, and a crash in the middle changes nothing.
func rewriteInPlace(path string) error {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(file, 0), io.NewSectionReader(file, 0, 1<<62))
	return errors.Join(err, file.Sync(), file.Close())
}

// forEachPath calls do for all paths concurrently, and returns the first error about a path that still exists.
func forEachPath(paths []string, do func(string) error) error {
	errs := make([]error, len(paths))
	slots := make(chan struct{}, parallelSyncs)
	var group sync.WaitGroup
	for i, path := range paths {
		slots <- struct{}{}
		group.Go(func() {
			errs[i] = do(path)
			<-slots
		})
	}
	group.Wait()
	for _, err := range errs {
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // NATS's background deletions outlast its shutdown
			return err
		}
	}
	return nil
}
