package durable

import (
	"os"
	"path/filepath"
)

// A Position is a data folder's watermark while no Store has it open.
type Position struct {
	options Options
	stored  uint64 // the watermark at the start; 0 once the journal has been compared with it
}

// OpenPosition checks the watermark of o.Dir. It creates a missing one, with a warning unless the folder is new.
func OpenPosition(o Options, newFolder bool) (*Position, error) {
	path := filepath.Join(o.Dir, watermarkName)
	if info, err := os.Stat(path); !newFolder && (os.IsNotExist(err) || err == nil && info.Size() == 0) {
		cause := "after a crash in the first start"
		if o.Replicas > 1 {
			cause += ", or once on a member that was upgraded from 0.2.0" // stored(0.2.0)
		}
		o.Logger.Warn("the position file is missing or empty, "+unchecked+" This is normal only "+cause, "file", path)
	}
	w, stored, err := openFileWatermark(o)
	if err != nil {
		return nil, err
	}
	w.close()
	return &Position{o, stored}, nil
}

// Follow records the last sequence of a replicated journal, so that this member can detect a truncated journal even if
// it has never owned the queues. Follow is not safe for concurrent use.
func (p *Position) Follow(last uint64) {
	if last < p.stored {
		p.options.Logger.Error("the cluster has lost the end of its journal; restore a backup (docs/durability.md)",
			"records", last, "stored", p.stored)
	}
	p.stored = 0
	if w, stored, err := openFileWatermark(p.options); err == nil {
		if last > stored {
			w.raise(last)
		}
		w.close()
	}
}

const unchecked = "so the node cannot tell whether the journal has lost its end. " +
	"If the data was copied or restored, confirmed messages may be missing."

// warnIfUnchecked warns if the journal is new, or if the watermark is too far behind to show that the journal is
// complete.
func warnIfUnchecked(o Options, watermark, end uint64) {
	switch {
	case o.Dir == "" && end == 0:
		o.Logger.Warn("starting with a new, empty journal", "stream", o.Stream)
	case o.Dir == "" && watermark == 0:
		o.Logger.Warn("the position bucket is missing or empty, "+unchecked, "bucket", o.Stream+"_"+watermarkName)
	case o.Dir != "" && o.Replicas <= 1 && end > watermark+1: // a crash can come between a record and its watermark
		o.Logger.Warn("the position file is older than the journal, "+unchecked+" This is normal after a power failure",
			"position", watermark, "records", end)
	}
}
