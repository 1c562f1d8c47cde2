package natsconn

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

const (
	// fileCheckPause is the time between two background checks of all files.
	fileCheckPause = 10 * time.Second
	// A server that is about to start tries readAttempts times to read its files.
	readAttempts = 10
	readPause    = 200 * time.Millisecond
	// startDescriptors must be free before NATS starts, because it resets a Raft log that it cannot open.
	startDescriptors = 32
)

// A FileCheck finds damage in an embedded server's files, and deals with it (docs/internals/damage.md). A single node
// removes the bad records. A member only records the damage, and its Replicas then have the whole copy replaced.
type FileCheck struct {
	folder    natsfiles.Folder
	guard     natsfiles.Guard
	member    bool
	disabled  bool // the server's version is unknown, so no file can be judged
	freeBytes func() int64
	logger    *slog.Logger
	restart   func(whileStopped func() error) error // restarts the server
	following func(stream string) bool              // the replica has a Raft log, and is not being copied

	handling  sync.Mutex                     // held while a running server's damage is dealt with
	marking   sync.Mutex                     // held while a member's record of a loss changes
	found     atomic.Pointer[natsfiles.Loss] // damage that is still in use, or has left a member's copy incomplete
	chosen    atomic.Bool                    // an operator has made this copy the source, and the others lack it
	damaged   chan struct{}                  // signals that a member's copy was marked
	repairs   atomic.Uint64
	lastCheck atomic.Int64 // Unix seconds
}

// FileStats describe the state of an embedded server's files.
type FileStats struct {
	Damaged   int // damaged files that are in use or set aside
	Repairs   uint64
	LastCheck time.Time // when a file was last checked
}

// Stats returns the current state of the files. It is safe for concurrent use.
func (c *FileCheck) Stats() FileStats {
	stats := FileStats{len(c.folder.Kept()), c.repairs.Load(), time.Unix(c.lastCheck.Load(), 0)}
	if c.found.Load() != nil {
		stats.Damaged++
	}
	return stats
}

// checkStopped returns the damage of a server that does not run. NATS must not start after an error, because it would
// ignore or cut off what it cannot read.
func (c *FileCheck) checkStopped() ([]natsfiles.Damage, error) {
	found, err := c.readFiles()
	for attempt := 1; err != nil && attempt < readAttempts; attempt++ {
		time.Sleep(readPause)
		found, err = c.readFiles()
	}
	if err != nil {
		return nil, fmt.Errorf("read the data folder: %w", err)
	}
	return found, nil
}

func (c *FileCheck) readFiles() ([]natsfiles.Damage, error) {
	if err := canOpen(startDescriptors); err != nil || c.disabled {
		return nil, err
	}
	found, err := c.folder.CheckStopped()
	if err == nil {
		c.lastCheck.Store(time.Now().Unix())
	}
	return found, err
}

// canOpen returns an error unless the process can open that many more files. It opens pipes, because a container
// may have no file that is sure to exist, not even /dev/null.
func canOpen(count int) error {
	for range count / 2 {
		reader, writer, err := os.Pipe()
		if err != nil {
			return err
		}
		defer reader.Close()
		defer writer.Close()
	}
	return nil
}

func (c *FileCheck) checkAndRepair() error {
	found, err := c.checkStopped()
	if err != nil {
		return err
	}
	return c.repair(found)
}

// losses returns the damage whose repair can lose confirmed data.
func losses(found []natsfiles.Damage) []natsfiles.Damage {
	return slices.DeleteFunc(slices.Clone(found), func(d natsfiles.Damage) bool { return d.Recoverable })
}

// repair makes the files safe for NATS to open. A member that loses records by this must later fetch its copy again.
func (c *FileCheck) repair(found []natsfiles.Damage) error {
	if !c.member {
		return c.repairFiles(found)
	}
	recorded, err := c.folder.Incomplete()
	if err != nil {
		return err
	}
	c.found.CompareAndSwap(nil, recorded)
	for _, d := range losses(found) {
		if err := c.markIncomplete(d.String(), d.Stream()); err != nil {
			return err
		}
	}
	return c.repairFiles(found)
}

// markIncomplete makes a member's copy count as damaged until it is replaced. The mark is stored, because NATS's next
// snapshot lists lost messages as deleted. stream is the one that lacks messages, or "".
func (c *FileCheck) markIncomplete(cause, stream string) error {
	c.marking.Lock()
	defer c.marking.Unlock()
	loss := *cmp.Or(c.found.Load(), &natsfiles.Loss{Cause: cause})
	if stream != "" && !slices.Contains(loss.Streams, stream) {
		loss.Streams = append(slices.Clip(loss.Streams), stream)
	}
	c.found.Store(&loss)
	select {
	case c.damaged <- struct{}{}:
	default:
	}
	if err := c.folder.MarkIncomplete(loss); err != nil {
		return fmt.Errorf("record that this member's copy is incomplete: %w", err)
	}
	return nil
}

// markRunning is markIncomplete for a running member, which goes on if the mark cannot be stored.
func (c *FileCheck) markRunning(cause, stream string) {
	if slices.Contains(c.incompleteStreams(), stream) {
		return
	}
	if err := c.markIncomplete(cause, stream); err != nil {
		c.logger.Error(err.Error())
	}
}

// incompleteStreams returns the streams of which a member is known to lack messages.
func (c *FileCheck) incompleteStreams() []string {
	if loss := c.found.Load(); loss != nil {
		return loss.Streams
	}
	return nil
}

// keepCopy repairs a member's files, and makes them count as whole.
func (c *FileCheck) keepCopy(found []natsfiles.Damage) error {
	c.logger.Warn("this member keeps its copy without the damaged records, and the others fetch it",
		"file", c.folder.ChoicePath())
	if err := c.repair(found); err != nil {
		return err
	}
	c.found.Store(nil)
	c.chosen.Store(true)
	return c.folder.TakeChoice()
}

func (c *FileCheck) repairFiles(found []natsfiles.Damage) error {
	for _, d := range found {
		if d.Gap {
			if err := c.folder.AcceptGap(d); err != nil {
				return err
			}
			continue
		}
		kept, err := c.folder.Repair(d)
		if err != nil && d.Unfinished {
			return fmt.Errorf("remove an unfinished write from %s: %w", d.File, err)
		}
		if err != nil {
			const format = "%s is damaged, and cannot be repaired: %w; make room on the disk, or restore a backup " +
				"(docs/durability.md#damaged-data)"
			return fmt.Errorf(format, d.File, err)
		}
		if d.Unfinished {
			c.logger.Warn("removed an unfinished write, as a power failure leaves it", "file", d.File, "copy", kept)
			continue
		}
		c.repairs.Add(1)
		c.logger.Error("a stored file is damaged; its bad records were removed (docs/durability.md#damaged-data)",
			"file", d.File, "cause", d.Cause, "copy", kept)
	}
	return nil
}

// discardCopy makes a member start without data, so that NATS copies it from the others.
func (c *FileCheck) discardCopy(cause error) error {
	c.logger.Error("this member fetches its copy of the data again from the others", "cause", cause)
	c.marking.Lock()
	defer c.marking.Unlock()
	if err := c.folder.SetAllAside(c.freeBytes()); err != nil {
		return err
	}
	c.found.Store(nil)
	c.repairs.Add(1)
	return nil
}

// copyIsWhole deletes the damaged files that a member has set aside, once its new copy is complete.
func (c *FileCheck) copyIsWhole() {
	c.marking.Lock()
	defer c.marking.Unlock()
	if c.found.Load() != nil { // since the caller has looked
		return
	}
	if len(c.folder.Kept()) > 0 {
		c.logger.Warn("this member has a whole copy of the data again")
	}
	if err := c.folder.DeleteKept(); err != nil {
		c.logger.Warn("cannot delete the damaged copy", "error", err)
	}
}

// run checks the files of the running server until ctx ends. A file that cannot be read is tried again in the next
// pass. Until then lastCheck stands still, so that an alert fires if the error lasts.
func (c *FileCheck) run(ctx context.Context) {
	if c.disabled {
		return
	}
	var unreadable error
	for sleep.For(ctx, fileCheckPause) == nil {
		allRead := unreadable == nil
		unreadable = nil
		c.folder.CheckRunning(ctx, func(d *natsfiles.Damage, err error) {
			unreadable = cmp.Or(unreadable, err)
			if d != nil {
				c.handle(*d)
			}
			if allRead && unreadable == nil {
				c.lastCheck.Store(time.Now().Unix())
			}
		})
		if unreadable != nil {
			c.logger.Warn("cannot check a stored file; trying again", "error", unreadable)
		}
	}
}

// BeforeRead checks and repairs the files with these messages of a stream, before a single node's NATS reads them. It
// does nothing on a cluster member, because the other members still have what NATS truncates.
func (c *FileCheck) BeforeRead(stream string, first, last uint64) {
	if c.member || c.disabled {
		return
	}
	d := c.guard.Check(stream, first, last)
	if d != nil {
		c.handle(*d)
	}
}

// handle deals with damage that was found while the server runs.
func (c *FileCheck) handle(d natsfiles.Damage) {
	c.handling.Lock()
	defer c.handling.Unlock()
	if c.member {
		c.handleOnMember(d)
		return
	}
	if !d.Remains() {
		return
	}
	c.found.Store(&natsfiles.Loss{Cause: d.String()})
	err := c.restart(func() error { return c.repair([]natsfiles.Damage{d}) })
	if err != nil {
		c.logger.Error("storage did not restart", "error", err)
		return
	}
	c.found.Store(nil)
}

func (c *FileCheck) handleOnMember(d natsfiles.Damage) {
	known := slices.Contains(c.incompleteStreams(), d.Stream())
	expected := d.Gap && (c.chosen.Load() || !c.following(d.Stream()))
	if known || expected || !d.Remains() {
		return
	}
	first := c.found.CompareAndSwap(nil, &natsfiles.Loss{Cause: d.String()})
	if first {
		c.logger.Error("a stored file is damaged", "file", d.File, "cause", d.Cause)
	}
	if d.Stream() != "" {
		c.markRunning(d.String(), d.Stream())
	}
}

// err returns why a member's files make its copy unfit, or nil.
func (c *FileCheck) err() error {
	damage := c.found.Load()
	if damage == nil {
		return nil
	}
	return damagedFile(damage.Cause)
}

func damagedFile(damage string) error { return fmt.Errorf("a stored file is damaged: %s", damage) }
