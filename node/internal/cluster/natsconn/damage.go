package natsconn

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

// fileCheckPause is the time between two background checks of all files.
const fileCheckPause = 10 * time.Second

// A FileCheck finds damage in an embedded server's files, and deals with it (docs/internals/damage.md). A single node
// removes the bad records. A member only records the damage, and its Replicas then have the whole copy replaced.
type FileCheck struct {
	folder    natsfiles.Folder
	guard     natsfiles.Guard
	member    bool
	freeBytes func() int64
	logger    *slog.Logger
	restart   func(whileStopped func() error) error // restarts the server

	handling  sync.Mutex                       // held while a running server's damage is dealt with
	found     atomic.Pointer[natsfiles.Damage] // damage in a file that is still in use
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

// checkStopped returns the damage of a server that does not run.
func (c *FileCheck) checkStopped() []natsfiles.Damage {
	found := c.folder.CheckStopped()
	c.lastCheck.Store(time.Now().Unix())
	return found
}

// repair makes the files safe for NATS to open.
func (c *FileCheck) repair(found []natsfiles.Damage) error {
	remedy := natsfiles.KeepIntact
	if c.member {
		remedy = natsfiles.CutOff
	}
	for _, d := range found {
		kept, err := c.folder.Repair(d, remedy)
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
	if err := c.folder.SetAllAside(c.freeBytes()); err != nil {
		return err
	}
	c.found.Store(nil)
	c.repairs.Add(1)
	return nil
}

// copyIsWhole deletes the damaged files that a member has set aside, once its new copy is complete.
func (c *FileCheck) copyIsWhole() {
	if len(c.folder.Kept()) > 0 {
		c.logger.Warn("this member has a whole copy of the data again")
	}
	if err := c.folder.DeleteKept(); err != nil {
		c.logger.Warn("cannot delete the damaged copy", "error", err)
	}
}

// run checks the files of the running server until ctx ends.
func (c *FileCheck) run(ctx context.Context) {
	for sleep.For(ctx, fileCheckPause) == nil {
		c.folder.CheckRunning(ctx, func(d *natsfiles.Damage) {
			if d != nil {
				c.handle(*d)
			}
			c.lastCheck.Store(time.Now().Unix())
		})
	}
}

// BeforeRead checks and repairs the files with these messages of a stream, before a single node's NATS reads them. It
// does nothing on a cluster member, because the other members still have what NATS truncates.
func (c *FileCheck) BeforeRead(stream string, first, last uint64) {
	if c.member {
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
	if !d.Remains() {
		return
	}
	earlier := c.found.Swap(&d)
	if c.member {
		if earlier == nil {
			c.logger.Error("a stored file is damaged", "file", d.File, "cause", d.Cause)
		}
		return
	}
	err := c.restart(func() error { return c.repair([]natsfiles.Damage{d}) })
	if err != nil {
		c.logger.Error("storage did not restart", "error", err)
		return
	}
	c.found.Store(nil)
}

// err returns why a member's files make its copy unfit, or nil.
func (c *FileCheck) err() error {
	d := c.found.Load()
	if d == nil {
		return nil
	}
	return damagedFile(*d)
}

func damagedFile(d natsfiles.Damage) error { return fmt.Errorf("a stored file is damaged: %v", d) }
