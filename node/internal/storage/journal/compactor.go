package journal

import (
	"context"
	"log/slog"
)

// A compactor keeps the log's size proportional to the live entries. A log can be trimmed only at its front, so the
// compactor appends the live entries of the oldest segment again, a few with each record.
type compactor struct {
	log    Log
	slack  int64
	logger *slog.Logger

	// Guarded by the journal's lock.
	quota int64 // the limit for the untrimmable records plus blobs; 0 means no limit
	blobs int64 // bytes outside the log that count against the quota
	// changed is the offset of the last record that had other changes than those of compaction.
	changed int64
	paused  bool // the sizes of replayed entries are not known yet
	refused bool // a write found no room, and there may be garbage to free
	running bool
	runs    uint64
	// scrubbed is the offset before which all segments must move, whatever their share of garbage.
	scrubbed int64

	// Used only by the writer.
	read              map[*segment][]change // the changes of loaded segments that have yet to be moved
	obsolete, trimmed int64                 // the offsets up to which the log may be trimmed, and has been
}

// settlementSize estimates the bytes that are still written for a paged entry until it is consumed.
const settlementSize = 32

// A diskSpace is the result of Log.Space, adjusted for the needs of compaction and of consumers.
type diskSpace struct {
	// free excludes the room to copy the largest segment, because a segment is freed only after all of it has moved.
	free int64
	// reserve grows with the backlog, so that the whole backlog can be consumed on a full disk.
	reserve int64
	// margin is the part of the reserve that a Request may use. Copying the largest segment may use as much again.
	margin int64
}

// space returns the disk space as it would be if the current segment grew by more bytes.
func (c *compactor) space(t *table, more int64) diskSpace {
	free, reserve := c.log.Space()
	largest := max(largest(t.closed), t.current.live+more)
	margin := reserve / 8
	return diskSpace{free - max(largest-margin, 0), reserve + settlementSize*int64(t.paged), margin}
}

// room returns how many more bytes new entries may take, on the disk and under the quota.
func (c *compactor) room(t *table, s diskSpace) int64 {
	if c.quota > 0 {
		return min(s.free-s.reserve, c.quota-t.span()-c.blobs)
	}
	return s.free - s.reserve
}

// short reports whether space is so scarce that freeing it matters more than the cost of writing entries again.
func (c *compactor) short(t *table) bool { return c.refused || c.room(t, c.space(t, 0)) < c.slack/16 }

// wasteful reports whether the log, starting at the segment from, has more garbage than it costs to write all live
// entries again. With enough free space, a lasting backlog is therefore rewritten at most once each time that other
// traffic has written as many bytes. more is the number of bytes by which the log is about to grow.
func (c *compactor) wasteful(t *table, from *segment, more int64) bool {
	tolerated := t.live + c.slack
	s := c.space(t, 0)
	if c.short(t) {
		tolerated /= 8
	} else { // compaction takes time, so it begins while senders still have room
		tolerated = min(tolerated, max(tolerated/8, c.room(t, s)))
	}
	if used := s.reserve - s.free; used > s.margin/2 { // garbage must not take the room of consumers, or of compaction
		tolerated = min(tolerated, used/2, s.free/4)
	}
	// Writing a segment again takes up to two records. If their overhead were garbage, compaction could go on for ever.
	return t.end+more-from.offset-t.live > max(tolerated, int64(len(t.closed)+1)*2*recordOverhead)
}

// pinned reports whether a few live entries keep much garbage from being trimmed, as a queue's own entry does while its
// backlog drains.
func (c *compactor) pinned(t *table) bool {
	const lookAhead = 16
	tolerated := c.slack
	if c.short(t) {
		tolerated /= 8
	}
	for s, n := t.oldest, 0; s != t.current && n < lookAhead; s, n = s.next, n+1 {
		tolerated += 8 * s.live
		if s.next.offset-t.oldest.offset > tolerated {
			return true
		}
	}
	return false
}

func (c *compactor) due(t *table) bool {
	return c.movable(t) && (c.mustMove(t, t.oldest, 0) || c.pinned(t))
}

// mustMove reports whether a scrub or the garbage calls for moving a segment. more is as for wasteful.
func (c *compactor) mustMove(t *table, s *segment, more int64) bool {
	return s.offset < c.scrubbed || c.wasteful(t, s, more)
}

// movable reports whether the oldest segment may be written again. A segment is freed only after all of it has moved,
// and the copy must not use up the room for acknowledgements.
//
// A segment that compaction has written since the last other change is not movable. An idle journal is therefore
// rewritten at most once, even if the estimates of garbage and free space are wrong.
func (c *compactor) movable(t *table) bool {
	if c.paused || t.oldest == t.current || t.oldest.offset > c.changed {
		return false
	}
	size := t.oldest.live
	pending := int64(len(t.pending))
	if s := c.space(t, size); t.current.live > 2*t.segmentSize && s.free-s.reserve < size+pending {
		// Merged with the current segment, the oldest could become too large to move again. Wait for the next record.
		return false
	}
	free, reserve := c.log.Space()
	return size+pending+min(size, c.slack/4) < free-reserve/8 // a Log needs room beyond what it writes
}

// stepSize returns how many bytes one step moves. That is more than the pending record holds, so that compaction keeps
// up with any load.
func (c *compactor) stepSize(t *table) int {
	return len(t.pending) + int(c.slack/16) + 32*recordOverhead
}

// plan returns the segments that must be read for the next step. It omits segments that need not move once the earlier
// ones have moved, such as those with the messages in flight on a node without a backlog.
func (c *compactor) plan(t *table) (segments []*segment) {
	if !c.due(t) {
		return nil
	}
	left := int64(c.stepSize(t))
	record := int64(len(t.pending)) + recordOverhead
	for s := t.oldest; s != t.current && left > 0; s = s.next {
		if s != t.oldest && !c.mustMove(t, s, record) {
			break
		}
		left -= s.live
		record += s.live
		if s.paged > 0 {
			segments = append(segments, s)
			left -= t.segmentSize / 8
		}
	}
	return segments
}

// load reads the planned segments, except those of which the last step has left unmoved changes in c.read. It needs no
// lock, because only the writer changes the positions of segments.
func (c *compactor) load(ctx context.Context, segments []*segment) (err error) {
	earlier := c.read
	c.read = nil
	if len(segments) > 0 {
		c.read = map[*segment][]change{}
	}
	for _, s := range segments {
		c.read[s] = earlier[s]
		if len(c.read[s]) == 0 {
			if c.read[s], _, err = readSegment(ctx, c.log, s.first, s.last); err != nil {
				return err
			}
		}
	}
	return nil
}

// step copies the oldest live entries into the pending record. It stops at a segment with paged entries that load has
// not read. A large segment moves in many steps, and so becomes many small segments.
func (c *compactor) step(t *table) error {
	if len(t.pending) > 0 {
		c.changed = t.end
	}
	due := c.due(t)
	if due && !c.running {
		c.runs++
		c.logger.Debug("compacting the journal", "liveBytes", t.live, "logBytes", t.span())
	}
	c.running = due
	for limit := len(t.pending) + c.stepSize(t); due && len(t.pending) < limit && c.movable(t); {
		// Compaction creates garbage too, which must not keep it running forever. The test therefore includes the
		// pending record, and is repeated for each segment: garbage left in one segment is no reason to move the next.
		s := t.oldest
		if !c.mustMove(t, s, int64(len(t.pending))+recordOverhead) && !c.pinned(t) {
			break
		}
		if changes, ok := c.read[s]; !ok && s.paged > 0 {
			break
		} else if s.entries > s.paged {
			t.put(t.first)
		} else {
			c.read[s] = t.move(s, changes, limit)
			if len(c.read[s]) == 0 && s.paged > 0 {
				return errIncomplete(s.first)
			}
		}
	}
	c.refused = c.refused && due
	return nil
}

// trim frees obsolete records once they are large enough to justify a request to the Log.
func (c *compactor) trim(ctx context.Context, urgent bool) {
	if size := c.obsolete - c.trimmed; size < c.slack && (!urgent || size < c.slack/16) {
		return
	}
	if err := c.log.Trim(ctx); err == nil {
		c.trimmed = c.obsolete
	} else if ctx.Err() == nil {
		c.logger.Warn("cannot free old journal records; will try again", "error", err)
		if !urgent {
			c.trimmed = c.obsolete // the next trim covers these too
		}
	}
}
