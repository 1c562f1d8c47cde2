package stored

import (
	"cmp"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// maxMarks is the number of other writers that a writer's mark outlasts, which is more than at the node. Without a
// mark, the writer's next entry comes from the log.
const maxMarks = 2048

// A cursor records which entries a reader has: the stored entries up to Index, and the early entries that came directly
// from their writers. Each writer's entries arrive in order on both routes, so one number per writer describes the
// early entries.
type cursor struct {
	roomwire.LogPosition
	ahead  map[uint64]uint64 // each writer's last early entry, until the stored entries reach it
	stored map[uint64]uint64 // each writer's last entry up to Index; nil until the node has reported them
	older  map[uint64]uint64 // the marks from before stored was last emptied
	parsed []uint64          // the writers in the parsed position, in order
}

func parseCursor(position string) (c cursor, ok bool) {
	var pairs [][2]uint64
	c.LogPosition, pairs, ok = roomwire.ParsePosition(position)
	for _, pair := range pairs {
		c.takeEarly(pair[0], pair[1])
		c.parsed = append(c.parsed, pair[0])
	}
	return c, ok
}

func (c *cursor) position() string { return roomwire.FormatPosition(c.LogPosition, c.ahead) }

// hasMarks reports whether the cursor knows each writer's last stored entry, which it needs to tell whether an early
// entry is new.
func (c *cursor) hasMarks() bool { return c.stored != nil }

// setMarks records each writer's last entry up to Index.
func (c *cursor) setMarks(marks [][2]uint64) {
	c.stored = map[uint64]uint64{}
	for _, mark := range marks {
		c.reach(mark[0], mark[1])
	}
	c.ageMarks()
}

func (c *cursor) ageMarks() {
	c.older = c.stored
	c.stored = map[uint64]uint64{}
}

// skipTo advances past entries that are no longer in the log.
func (c *cursor) skipTo(index uint64) {
	c.Index = index
	c.stored = nil
}

func (c *cursor) cameEarly(writer, number uint64) bool { return number <= c.ahead[writer] }

// takeStored advances past the next stored entry.
func (c *cursor) takeStored(writer, number uint64) {
	c.Index++
	if len(c.stored) == maxMarks {
		c.ageMarks()
	}
	c.reach(writer, number)
}

// expected returns the number of the only early entry that can be accepted next from a writer, or 0 if none can.
func (c *cursor) expected(writer uint64) uint64 {
	if c.stored == nil || c.ahead[writer] == 0 && len(c.ahead) >= roomwire.MaxAhead {
		return 0
	}
	return max(c.ahead[writer], cmp.Or(c.stored[writer], c.older[writer])) + 1
}

func (c *cursor) takeEarly(writer, number uint64) {
	if c.ahead == nil {
		c.ahead = map[uint64]uint64{}
	}
	c.ahead[writer] = number
}

func (c *cursor) reach(writer, number uint64) {
	if c.stored != nil {
		c.stored[writer] = number
	}
	if c.ahead[writer] <= number {
		delete(c.ahead, writer)
	}
}
