package natsfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/fsync"
)

const (
	// keptDir holds unchanged copies of damaged files.
	keptDir          = "damaged"
	unfinishedSuffix = ".unfinished"
	timeLayout       = "20060102T150405.000Z"
)

// KeptDir returns the directory of the damaged files that were set aside.
func (f Folder) KeptDir() string { return filepath.Join(string(f), keptDir) }

// Kept returns the paths of what was set aside, without the files that only had an unfinished write.
func (f Folder) Kept() (paths []string) {
	names, _ := namesIn(f.KeptDir()) // only reports use the result
	for _, name := range names {
		if !strings.HasSuffix(name, unfinishedSuffix) {
			paths = append(paths, filepath.Join(f.KeptDir(), name))
		}
	}
	return paths
}

// DeleteKept deletes all that was set aside.
func (f Folder) DeleteKept() error { return os.RemoveAll(f.KeptDir()) }

// newKeptPath names a place in KeptDir by the time and these words.
func (f Folder) newKeptPath(words ...string) (string, error) {
	name := time.Now().UTC().Format(timeLayout) + "-" + strings.Join(words, "-")
	return filepath.Join(f.KeptDir(), name), os.MkdirAll(f.KeptDir(), 0o700)
}

// Repair makes a damaged file safe for NATS to open, which must not be running. It first keeps the file as it was
// found, and returns that copy's path. After a crash it can be repeated. For a Gap, use AcceptGap.
func (f Folder) Repair(d Damage) (kept string, err error) {
	name := filepath.Base(d.File)
	if d.Unfinished {
		name += unfinishedSuffix
	}
	kept, err = f.newKeptPath(d.store.name(), name)
	if err != nil {
		return "", err
	}
	if d.block > 0 {
		return kept, rewriteBlock(d, kept)
	}
	if err := setFileAside(d.File, kept); err != nil {
		return "", err
	}
	return kept, d.store.useStagedSettings()
}

// AcceptGap makes a stopped NATS count the remaining messages at its start. An index that is not current stays, because
// it may be the only record of the stream's last sequence.
func (f Folder) AcceptGap(d Damage) error {
	blocks, err := d.store.blocks()
	if err != nil || d.store.currentIndex(blocks) == nil {
		return err
	}
	return os.Remove(d.store.indexPath())
}

// useStagedSettings finishes a change of the settings whose checksum is written. Releases before 2.15.4 would not.
func (s store) useStagedSettings() error {
	staged, err := s.readSettings(stagedSettingsFile)
	if staged == nil {
		return err
	}
	return fsync.Rename(filepath.Join(s.dir, stagedSettingsFile), filepath.Join(s.dir, settingsFile))
}

// setFileAside moves a damaged file to the path kept. It is for files that are recreated when they are missing.
func setFileAside(path, kept string) error {
	err := fsync.Rename(path, kept)
	if errors.Is(err, fs.ErrNotExist) {
		return fsync.WriteFile(kept, nil) // an empty file records the loss
	}
	return err
}

// rewriteBlock keeps all intact records of a stream, and those before the damage of a Raft log, which can have no gap.
func rewriteBlock(d Damage, kept string) error {
	parser, err := d.store.readBlock(d.block)
	if err != nil {
		return err
	}
	var remaining []byte
	next := 0
	for _, bad := range parser.parse().bad {
		remaining = append(remaining, parser.content[next:bad.start]...)
		next = bad.end
		if d.store.raft {
			next = len(parser.content)
			break
		}
	}
	remaining = append(remaining, parser.content[next:]...)
	if err := fsync.WriteFile(kept, parser.content); err != nil {
		return err
	}
	// The index counts the removed records. Without it, NATS reads the blocks again.
	if err := unlessMissing(os.Remove(d.store.indexPath())); err != nil {
		return err
	}
	return fsync.WriteFile(d.File, remaining)
}

// SetAllAside empties a member's storage, so that NATS copies everything from the other members. The old files are
// kept if the free bytes suffice for the new copy.
func (f Folder) SetAllAside(free int64) error {
	kept, err := f.newKeptPath("jetstream")
	if err == nil {
		err = os.Mkdir(kept, 0o700)
	}
	// The Raft logs go first: without one a member has no vote, whatever a crash leaves of its streams.
	for _, account := range []string{"$SYS", "$G"} {
		path := filepath.Join(string(f), "jetstream", account)
		if err == nil {
			err = fsync.Rename(path, filepath.Join(kept, account))
		}
		err = unlessMissing(err)
	}
	if err == nil {
		err = unlessMissing(os.Remove(f.incompletePath()))
	}
	if err != nil {
		return fmt.Errorf("set the damaged copy aside: %w", err)
	}
	if free < 2*totalSize(kept) {
		return f.DeleteKept()
	}
	return nil
}

func totalSize(dir string) (size int64) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // the visitor returns no error
		size += sizeOf(path)
		return nil
	})
	return size
}
