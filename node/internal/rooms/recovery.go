package rooms

import (
	"fmt"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/lag"
)

const (
	// reconnectTime is how long clients need to return after a short outage. Until then, a room that looks empty may
	// still have members.
	reconnectTime = 4 * time.Second
	// maxExtension is the time from the start of a recovery in which returning members extend it.
	maxExtension = time.Minute
	// maxClockSkew is how far a member number may be in the future. The number is a timestamp, possibly from another
	// node's clock.
	maxClockSkew = time.Hour
	// maxKept limits the bytes that a recovery keeps. Senders keep the same batches, and must not have to drop them.
	maxKept = roomwire.MaxBacklog / 2
)

// A recovery is the period after a restart or a move in which a room waits for its former members. After a restart the
// node does not know who they are, so it keeps all messages for any member that returns. A room recovers at most once
// in each epoch of its partition.
type recovery struct {
	room         *room
	started, end time.Time
	timer        *time.Timer
	returned     map[uint64]uint32 // by member number: the digest of the member list that the member reported
	kept         entryQueue
}

func (c *recovery) active() bool { return c.timer != nil }

// over reports whether the room has already finished a recovery in its partition's current epoch.
func (c *recovery) over() bool { return c.room.service.recovered.has(c.key(c.room.name)) }

// key identifies a room's name or a member's ID within the current epoch of the room's partition.
func (c *recovery) key(name string) textHash {
	return hashOf(fmt.Sprint(c.room.partition.epoch, " ", name))
}

// makeSpace reports whether the room can accept another batch. When the buffer is full and the digests show that all
// members have returned, it ends the recovery early so that senders are not blocked.
func (c *recovery) makeSpace() bool {
	if c.kept.bytes <= maxKept {
		return true
	}
	if !c.allReturned() {
		return false
	}
	c.finish()
	return true
}

// allReturned reports whether the members that have returned list nobody else.
func (c *recovery) allReturned() bool {
	var sum uint32
	for number := range c.returned {
		sum += uint32(number)
	}
	for _, digest := range c.returned {
		if digest != sum {
			return false
		}
	}
	return true
}

// start begins the recovery, unless the room has had one.
func (c *recovery) start() {
	if !c.started.IsZero() || c.over() {
		return
	}
	service := c.room.service
	c.started = time.Now()
	c.returned = map[uint64]uint32{}
	c.timer = service.after(service.options.Grace, c.expire)
}

// admit reports whether a join resumes a membership from before the restart or move. If so, it starts or extends the
// recovery.
func (c *recovery) admit(id string, q *roomwire.Request) bool {
	service := c.room.service
	now := time.Now()
	if q.Epoch != 0 && q.Epoch != c.room.partition.epoch {
		c.start() // even if this member cannot resume, a later one may, and needs this one's batches
	}
	_, inUse := c.room.find(q.Number)
	_, returned := c.returned[q.Number]
	switch {
	case q.Number == 0, q.Number > uint64(now.Add(maxClockSkew).UnixMicro()), inUse, returned:
		return false
	case !c.room.partition.mayResume(id, q):
		return false
	case service.lost.has(c.key(id)):
		// It has missed messages, even if it returns with the epoch of a service that had the room at the same time.
		return false
	}
	c.start()
	if !c.active() {
		return false
	}
	c.returned[q.Number] = q.Digest
	service.lastReturn = now
	wait := service.options.Grace + c.room.partition.before.Rooms[c.room.name].Slack
	if q.Away > lag.LongestReturn.Milliseconds() && len(c.returned) == 1 {
		wait = max(wait, lag.LongestReturn)
	}
	if end := now.Add(wait); end.After(c.end) && now.Sub(c.started) < maxExtension {
		c.end = end
	}
	return true
}

func (c *recovery) keep(e *entry) {
	if c.active() {
		c.kept.push(e)
	}
}

// replay queues what a returning member has missed since the restart.
func (c *recovery) replay(m *member) {
	for _, e := range c.kept.entries {
		if e.sender == nil || e.batch.IsFor(m.number) {
			m.feed.push(e)
		}
	}
}

// deadline returns when the recovery ends. Missing members may be waiting behind those of other rooms, or for the
// service itself.
func (c *recovery) deadline() time.Time {
	if c.allReturned() || time.Since(c.started) >= maxExtension {
		return c.end
	}
	s := c.room.service
	start := later(s.lastReturn, s.graceStart(c.started))
	return later(c.end, start.Add(s.options.Grace))
}

func (c *recovery) expire() {
	switch left := time.Until(c.deadline()); {
	case !c.active():
	case c.room.partition.frozen: // the next service continues the recovery
	case left > 0:
		c.timer.Reset(left)
	default:
		c.finish()
	}
}

func (c *recovery) finish() {
	// The room may be empty and forgotten when a late member returns, which must still learn that it missed messages.
	c.room.service.recovered.add(c.key(c.room.name))
	c.release()
	for _, m := range c.room.members {
		c.room.completeList(m)
	}
	c.room.deleteIfEmpty()
}

func (c *recovery) release() {
	if c.active() {
		c.timer.Stop()
		c.timer = nil
		c.returned = nil
		c.kept.release()
	}
}
