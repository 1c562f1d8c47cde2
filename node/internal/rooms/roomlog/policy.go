package roomlog

import (
	"math"
	"time"
)

// A Policy says when logs are offloaded from the journal.
type Policy struct {
	Idle time.Duration // for how long a log must be unused
	// Threshold is the size in bytes, on disk or in memory, that the logs in the journal must reach before the first
	// one is offloaded, unless memory is short. Until then the journal keeps its earlier format. Above Threshold, logs
	// are offloaded before Idle has passed.
	Threshold int
	// Section is the number of batches that are read together from the header of an offloaded log. Default: 256.
	Section int
	// ScrubDelay is how long after an erasure or deletion the removal of its bytes begins, at the earliest.
	ScrubDelay time.Duration
	// DeferredScrubDelay precedes ScrubDelay for entries that retention or a snapshot has removed.
	DeferredScrubDelay time.Duration
	Observe            func(Stage) // may be nil
}

// DefaultPolicy is the Policy of each new Store. Only tests change it, to kill a node at each Stage.
var DefaultPolicy = Policy{
	Idle: 10 * time.Minute, Threshold: 64 << 20, ScrubDelay: 30 * time.Second, DeferredScrubDelay: 24 * time.Hour,
}

// A Stage is a step in offloading a log or bringing it back.
type Stage string

// The stages, in their order.
const (
	StageWriting   Stage = "writing"   // the stream has part of a batch of logs
	StageWritten   Stage = "written"   // the stream has the whole batch
	StageReplaced  Stage = "replaced"  // summaries replace the logs in the journal's next record
	StageOffloaded Stage = "offloaded" // that record is stored
	StageLoaded    Stage = "loaded"    // an offloaded log is in memory again
	StageCopying   Stage = "copying"   // the journal has copies of blocks, and still the summary
	StageReturned  Stage = "returned"  // the log replaces its summary in the next record
	StageDiscarded Stage = "discarded" // the journal has stored that a blob is garbage
	StageDeleting  Stage = "deleting"  // the stream has deleted part of that blob

	StagePacking Stage = "packing" // the stream has copies of parts that move to free a file
	StagePacked  Stage = "packed"  // the summaries in the journal's next record refer to the copies
)

// Stages lists the stages through which every offloaded log goes. It omits those of packing.
var Stages = []Stage{
	StageWriting, StageWritten, StageReplaced, StageOffloaded, StageLoaded, StageCopying, StageReturned, StageDiscarded,
	StageDeleting,
}

func (p Policy) observe(stage Stage) {
	if p.Observe != nil {
		p.Observe(stage)
	}
}

// A pressure is how urgently logs should be offloaded.
type pressure int

const (
	unstarted pressure = iota
	usual
	journalLarge
	memoryShort
)

// shortPercent is the use of the memory budget from which memory can count as short. It is below the 70% from which the
// budget refuses its largest holders.
const shortPercent = 60

func (s *storage) pressure() pressure {
	memory := s.memory - s.summaryMemory
	limit := int(min(s.budget.Limit(), math.MaxInt))
	switch {
	case limit > 0 && (memory > limit/4 || memory > limit/32 && s.budget.Above(shortPercent)):
		return memoryShort
	case max(memory, s.journalBytes) >= s.policy.Threshold:
		return journalLarge
	case s.blobs.Started():
		return usual
	}
	return unstarted
}

// idleTime returns how long a log must be unused before it is offloaded. The time grows with the cost of moving the log
// back, so that a log in use does not move back and forth.
func (p Policy) idleTime(load pressure, l *log) time.Duration {
	const perByte = 10 * time.Microsecond
	idle := time.Duration(l.size()) * perByte
	switch {
	case load == memoryShort && !l.returned:
		idle += 100 * time.Millisecond
	case load >= journalLarge:
		idle += 10 * time.Second
	default:
		idle = p.Idle
	}
	return min(idle, p.Idle)
}
