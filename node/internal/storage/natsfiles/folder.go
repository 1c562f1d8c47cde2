package natsfiles

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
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

// Damage is a file with bad content.
type Damage struct {
	File  string
	Cause string
	// Unfinished means that only the last write to the file is incomplete.
	Unfinished bool
	// AfterCrash means that a power failure can cause this damage on a healthy member, which repairs it from its Raft
	// log.
	AfterCrash bool

	store store
	block int   // the number of a block file, or 0
	err   error // why the file could not be read
}

func (d Damage) String() string { return d.File + ": " + d.Cause }

// Remains reports whether the file still has this damage.
func (d Damage) Remains() bool {
	if d.block == 0 {
		return len(d.store.checkSmallFiles()) > 0
	}
	now, _ := d.store.checkBlock(d.block, false)
	return now != nil && now.Cause == d.Cause
}

// unreadable returns the Damage for a read error. It returns nil if NATS has removed the file or permission is denied.
func (s store) unreadable(path string, block int, err error) *Damage {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return &Damage{File: path, Cause: "it cannot be read", store: s, block: block, err: err}
}

func appendDamage(found []Damage, d *Damage) []Damage {
	if d == nil {
		return found
	}
	return append(found, *d)
}

func (f Folder) stream(name string) store {
	return store{dir: filepath.Join(string(f), streamsDir, name)}
}

func (f Folder) stores() (all []store) {
	for _, parent := range []string{streamsDir, raftDir} {
		dir := filepath.Join(string(f), parent)
		for _, name := range namesIn(dir) {
			if !strings.HasPrefix(name, ".") { // NATS is deleting those
				all = append(all, store{filepath.Join(dir, name), parent == raftDir})
			}
		}
	}
	return all
}

// BlocksOf returns the directory that holds a stream's messages, and whether it has any files of them.
func (f Folder) BlocksOf(stream string) (dir string, exist bool) {
	s := f.stream(stream)
	return filepath.Join(s.dir, blocksDir), len(s.blocks()) > 0
}

// CheckStopped returns the damage in a folder whose server does not run. It leaves the older files of a large stream
// to CheckRunning, unless NATS would read them at its start.
func (f Folder) CheckStopped() (found []Damage) {
	for _, s := range f.stores() {
		found = append(found, s.checkSmallFiles()...)
		blocks := s.blocks()
		if len(blocks) > startBlocks && !s.raft && s.indexIsCurrent(blocks) {
			blocks = blocks[len(blocks)-startBlocks:]
		}
		for i, number := range blocks {
			d, _ := s.checkBlock(number, i == len(blocks)-1)
			found = appendDamage(found, d)
		}
	}
	return found
}

// CheckRunning slowly reads all files of a running server. It calls visit after each, with its damage or nil, and
// returns at the end or when ctx ends.
func (f Folder) CheckRunning(ctx context.Context, visit func(*Damage)) {
	for _, s := range f.stores() {
		d := confirmed(func() *Damage { return first(s.checkSmallFiles()) })
		if d != nil && !s.beingCreated() {
			visit(d)
		}
		blocks := s.blocks()
		for i, number := range blocks {
			last := i == len(blocks)-1
			size := sizeOf(s.blockPath(number))
			if !last {
				dropFromCache(s.blockPath(number))
			}
			d, _ := s.checkRunningBlock(number, last)
			visit(d)
			if sleep.For(ctx, time.Duration(size)*time.Second/checkRate) != nil {
				return
			}
		}
	}
}

// beingCreated reports whether a stream's directory has no message yet, or no longer exists.
func (s store) beingCreated() bool {
	return !s.raft && !slices.ContainsFunc(s.blocks(), func(number int) bool { return sizeOf(s.blockPath(number)) > 0 })
}

// checkRunningBlock is checkBlock for a file that NATS may be writing.
func (s store) checkRunningBlock(number int, last bool) (d *Damage, firstSequence uint64) {
	d = confirmed(func() *Damage {
		d, firstSequence = s.checkBlock(number, last)
		if d != nil && d.Unfinished {
			return nil
		}
		return d
	})
	return d, firstSequence
}

// confirmed returns damage that a check finds three times in the same place.
func confirmed(check func() *Damage) *Damage {
	d := check()
	for range 2 {
		if d == nil {
			return nil
		}
		time.Sleep(recheckPause)
		again := check()
		if again == nil || again.String() != d.String() {
			return nil
		}
	}
	return d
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
