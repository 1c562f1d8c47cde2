package natsfiles

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
)

const (
	streamsDir = "jetstream/$G/streams"
	raftDir    = "jetstream/$SYS/_js_"

	// startBlocks limits the check at start-up to about 1 GiB of a stream whose index is current.
	startBlocks = 256
	// checkRate is how many bytes the background check reads in a second.
	checkRate = 8 << 20
	// recheckPause lets NATS finish a write that looks like damage.
	recheckPause = 100 * time.Millisecond
)

// A Folder is the path of a data folder.
type Folder string

// Damage is a file whose bytes were read, in a known format, and are wrong or too few. A file that cannot be read is an
// error.
type Damage struct {
	File  string
	Cause string
	// Unfinished means that the file only lacks writes that were not synced, as after a power cut. The disk is healthy.
	Unfinished bool
	// Recoverable means that Repair loses nothing that was confirmed. It is true for all that is Unfinished.
	Recoverable bool
	// Gap means that a member has lost whole records. File is then their directory.
	Gap bool

	store store
	log   store // the Raft log that shows a stream's Gap
	block int   // the number of a block file, or 0
}

func (d Damage) String() string { return d.File + ": " + d.Cause }

// InRaftLog reports whether the file holds what a member has acknowledged to the others.
func (d Damage) InRaftLog() bool { return d.store.raft }

// Stream returns the name of the stream whose messages are lost, or "".
func (d Damage) Stream() string {
	if d.Recoverable || d.store.raft {
		return ""
	}
	return d.store.name()
}

// Remains reports whether the file can be read, and still has this damage.
func (d Damage) Remains() bool {
	if d.Gap {
		return replica{d.store, d.log}.stillLacksMessages()
	}
	if d.block == 0 {
		found, _ := d.store.checkSmallFiles() // finds nothing after an error
		return len(found) > 0
	}
	now, _ := d.store.checkBlock(d.block, false)
	return now.damage != nil && now.damage.Cause == d.Cause
}

func (f Folder) stream(name string) store {
	return store{dir: filepath.Join(string(f), streamsDir, name)}
}

func (f Folder) stores() (all []store, err error) {
	for _, parent := range []string{streamsDir, raftDir} {
		dir := filepath.Join(string(f), parent)
		names, err := namesIn(dir)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if !strings.HasPrefix(name, ".") { // NATS is deleting those
				all = append(all, store{filepath.Join(dir, name), parent == raftDir})
			}
		}
	}
	return all, nil
}

// CountStreams returns how many streams have intact settings. NATS should open all of them.
func (f Folder) CountStreams() (count int, err error) {
	stores, err := f.stores()
	for _, s := range stores {
		settings, err := s.readSettings(settingsFile)
		if err != nil {
			return 0, err
		}
		if settings != nil && !s.raft {
			count++
		}
	}
	return count, err
}

// HasSettings reports whether a stream's settings are on the disk, and intact.
func (f Folder) HasSettings(stream string) (bool, error) {
	settings, err := f.stream(stream).readSettings(settingsFile)
	return settings != nil, err
}

// BlocksOf returns the directory that holds a stream's messages, and whether it has any files of them.
func (f Folder) BlocksOf(stream string) (dir string, exist bool) {
	s := f.stream(stream)
	blocks, err := s.blocks()
	return filepath.Join(s.dir, blocksDir), len(blocks) > 0 || err != nil
}

// StatBlocks describes the block files of a stream, in their order. NATS may remove any of them at any time.
func (f Folder) StatBlocks(stream string) (infos []fs.FileInfo, err error) {
	s := f.stream(stream)
	blocks, err := s.blocks()
	if err != nil {
		return nil, err
	}
	for _, number := range blocks {
		info, err := os.Stat(s.blockPath(number))
		if err == nil {
			infos = append(infos, info)
		} else if unlessMissing(err) != nil {
			return nil, err
		}
	}
	return infos, nil
}

// CheckStopped returns the damage in a folder whose server does not run. It leaves the older files of a large stream
// to CheckRunning, unless NATS would read them at its start. It fails if a file cannot be read.
func (f Folder) CheckStopped() (found []Damage, err error) {
	stores, err := f.stores()
	if err != nil {
		return nil, err
	}
	logs, err := raftLogs(stores)
	if err != nil {
		return nil, err
	}
	var gaps []Damage
	for _, s := range stores {
		small, err := s.checkSmallFiles()
		if err != nil {
			return nil, err
		}
		found = append(found, small...)
		files, gap, err := s.checkStoppedBlocks(logs)
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			if file.damage != nil {
				found = append(found, *file.damage)
			}
		}
		if gap != nil {
			gaps = append(gaps, *gap)
		}
	}
	return append(found, gaps...), nil // bad records come first, since they can be the cause of a gap
}

func (s store) checkStoppedBlocks(logs map[string]store) (files []checkedFile, gap *Damage, err error) {
	blocks, err := s.blocks()
	if err != nil {
		return nil, nil, err
	}
	partial := len(blocks) > startBlocks && !s.raft && s.indexMatchesFiles(blocks)
	if partial {
		blocks = blocks[len(blocks)-startBlocks:]
	}
	files, err = s.checkBlocks(blocks)
	if err != nil {
		return nil, nil, err
	}
	if log, replicated := logs[s.name()]; replicated {
		gap, err = replica{s, log}.checkStopped(files, partial)
	} else if s.name() == clusterLog {
		gap, err = s.checkClusterLog()
	}
	return files, gap, err
}

func (s store) checkBlocks(blocks []int) (files []checkedFile, err error) {
	for i, number := range blocks {
		file, err := s.checkBlock(number, i == len(blocks)-1)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

// CheckRunning slowly reads all files of a running server. It calls visit after each, with its damage or the reason why
// it cannot be read, if any. It returns at the end or when ctx ends. A Gap counts only if it Remains while its replica
// is not being copied.
func (f Folder) CheckRunning(ctx context.Context, visit func(*Damage, error)) {
	stores, err := f.stores()
	if err != nil {
		visit(nil, err)
	}
	logs, err := raftLogs(stores)
	if err != nil {
		visit(nil, err)
	}
	for _, s := range stores {
		visit(confirmed(func() (*Damage, error) {
			found, err := s.checkSmallFiles()
			return first(found), err
		}))
		held := s.checkRunningBlocks(ctx, visit)
		if ctx.Err() != nil {
			return
		}
		if log, replicated := logs[s.name()]; replicated {
			visit(replica{s, log}.checkRunning(held))
		}
	}
}

func (s store) checkRunningBlocks(ctx context.Context, visit func(*Damage, error)) (held inventory) {
	blocks, err := s.blocks()
	if err != nil {
		held.unknown = true
		visit(nil, err)
	}
	for i, number := range blocks {
		last := i == len(blocks)-1
		size := sizeOf(s.blockPath(number))
		if !last {
			dropFromCache(s.blockPath(number))
		}
		d, file, err := s.checkRunningBlock(number, last)
		held.add(file)
		visit(d, err)
		if sleep.For(ctx, time.Duration(size)*time.Second/checkRate) != nil {
			break
		}
	}
	return held
}

// checkRunningBlock is checkBlock for a file that NATS may be writing.
func (s store) checkRunningBlock(number int, last bool) (d *Damage, file checkedFile, err error) {
	d, err = confirmed(func() (*Damage, error) {
		file, err = s.checkBlock(number, last)
		return file.damage, err
	})
	return d, file, err
}

// confirmed returns damage that a check finds three times in the same place, and that is no write in progress.
func confirmed(check func() (*Damage, error)) (*Damage, error) {
	d, err := check()
	for range 2 {
		if d == nil || d.Unfinished {
			return nil, err
		}
		time.Sleep(recheckPause)
		again, err := check()
		if again == nil || again.String() != d.String() {
			return nil, err
		}
	}
	return d, nil
}

func first(found []Damage) *Damage {
	if len(found) == 0 {
		return nil
	}
	return &found[0]
}

func sizeOf(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}
