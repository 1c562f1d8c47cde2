package machine

import "iter"

const (
	defaultJournalFrames = 8192
	defaultJournalBytes  = 1 << 20
	maxJournalBytes      = 64 << 20
)

// journal holds the data to rebuild the core after a trap: a starting state, and the input frames since then. The core
// is deterministic, so replaying the frames restores its state.
type journal struct {
	opened bool   // base is the input of the ABI's open call; otherwise base is a snapshot
	base   []byte // the starting state
	text   []byte // the frames, concatenated
	ends   []int  // the end offset of each frame in text

	maxFrames, maxBytes   int // the configured limits
	frameLimit, byteLimit int // the current limits, which begin and extend may raise
}

func newJournal(frames, size int) journal {
	if frames <= 0 {
		frames = defaultJournalFrames
	}
	if size <= 0 {
		size = defaultJournalBytes
	}
	return journal{maxFrames: frames, maxBytes: size}
}

// begin empties the journal and makes base its starting state. The journal keeps base without copying it. A large
// snapshot raises the limits, so that the cost of snapshots stays proportional to the amount of input.
func (j *journal) begin(opened bool, base []byte) {
	j.opened = opened
	j.base = base
	j.text = j.text[:0]
	j.ends = j.ends[:0]
	j.frameLimit = j.maxFrames
	j.byteLimit = j.maxBytes
	if !opened {
		j.byteLimit = max(j.byteLimit, min(len(base), maxJournalBytes))
		j.frameLimit = max(j.frameLimit, len(base)/defaultJournalBytes*defaultJournalFrames)
	}
}

func (j *journal) add(frame []byte) {
	j.text = append(j.text, frame...)
	j.ends = append(j.ends, len(j.text))
}

func (j *journal) full() bool { return len(j.ends) >= j.frameLimit || len(j.text) >= j.byteLimit }

// extend doubles the limits. It returns false, and changes nothing, if the journal has reached maxJournalBytes.
func (j *journal) extend() bool {
	if len(j.text) >= maxJournalBytes {
		return false
	}
	j.frameLimit = 2 * j.frameLimit
	j.byteLimit = 2 * j.byteLimit
	return true
}

// frames yields the frames since base, in order.
func (j *journal) frames() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		begin := 0
		for _, end := range j.ends {
			if !yield(j.text[begin:end]) {
				return
			}
			begin = end
		}
	}
}
