package wallclock

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"time"
)

const (
	pollInterval   = 250 * time.Millisecond
	recordInterval = time.Minute
)

// A File holds a Clock's history between runs.
type File interface {
	ReadClock() ([]byte, error)
	WriteClock([]byte) error
}

type record struct {
	History  json.RawMessage `json:"history"`
	Checksum uint32          `json:"checksum"`
}

// A Recorder keeps a Clock's history in a File. A failure only loses corrections, so it does not stop the node.
type Recorder struct {
	Clock  *Clock
	File   File
	Logger *slog.Logger

	stepped time.Duration // the Clock's total at the last report
	rooms   roomTimes     // as last recorded
}

// Load gives the Clock the history of earlier runs. Call it before the Clock is used.
func (r *Recorder) Load() {
	var current history
	current, r.stepped = r.Clock.snapshot()
	earlier, err := r.read()
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			r.Logger.Warn("ignoring the record of clock steps", "error", err)
		}
		return
	}
	if behind := earlier.Last.Sub(current.Last); behind >= MinStep {
		r.Logger.Warn("the system clock is earlier than when this node last ran", "by", behind.Round(time.Second))
	}
	r.Clock.resume(earlier)
}

// Run records the history after each step, once a minute, and when ctx ends.
func (r *Recorder) Run(ctx context.Context) {
	polls := time.Tick(pollInterval)
	records := time.Tick(recordInterval)
	for due := true; ctx.Err() == nil; {
		r.record(due)
		select {
		case <-polls:
			due = false
		case <-records:
			due = true
		case <-ctx.Done():
		}
	}
	r.record(true)
}

// record writes the history if that is due, or if the clock has been stepped.
func (r *Recorder) record(due bool) {
	h, stepped := r.Clock.snapshot()
	by := stepped - r.stepped
	r.stepped = stepped
	if by == 0 && !due && !h.Rooms.outdate(r.rooms) {
		return
	}
	r.rooms = h.Rooms
	err := r.write(h)
	if by != 0 {
		r.Logger.Warn("the system clock was stepped; stored data keeps its age", "by", by.Round(time.Second))
	}
	if by != 0 && err != nil {
		r.Logger.Warn("cannot record the clock's step; trying again in a minute", "error", err)
	}
}

func (r *Recorder) read() (h history, err error) {
	text, err := r.File.ReadClock()
	if err != nil {
		return h, err
	}
	var stored record
	if err := json.Unmarshal(text, &stored); err != nil {
		return h, fmt.Errorf("it is malformed: %w", err)
	}
	if crc32.ChecksumIEEE(stored.History) != stored.Checksum {
		return h, errors.New("it does not match its checksum")
	}
	err = json.Unmarshal(stored.History, &h)
	return h, err
}

func (r *Recorder) write(h history) error {
	content, err := json.Marshal(h)
	if err != nil {
		return err
	}
	text, err := json.Marshal(record{content, crc32.ChecksumIEEE(content)})
	if err != nil {
		return err
	}
	return r.File.WriteClock(append(text, '\n'))
}
