package rooms

import "github.com/hyroute/hyroute/internal/roomwire"

// continuity is what a member shows a restarted node in order to resume (docs/internals/room-protocol.md#restarts).
type continuity struct {
	listed      bool // the node has said since the latest welcome that the member list is complete
	resumed     bool // that welcome has continued a membership
	provisional bool // another member may still show that this one has missed something
	flushed     bool
	mark, has   uint64
}

// claim sets the fields of a join.
func (c *continuity) claim(q *roomwire.Request) {
	q.Mark = c.mark
	q.Has = c.has
	q.Flushed = c.flushed
}

func (c *continuity) welcome(resumed bool) {
	c.listed = false
	c.resumed = resumed
	c.provisional = resumed && !c.flushed
	c.flushed = false
}

func (c *continuity) see(mark uint64) {
	c.mark = max(c.mark, mark)
	if !c.provisional {
		c.has = c.mark
	}
}

func (c *continuity) complete(mark uint64) {
	c.listed = true
	c.provisional = false
	c.see(mark)
}

func (c *continuity) flush() { c.flushed = !c.provisional }
