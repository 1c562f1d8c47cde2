package journal

// maxPending is the size of the next record at which Begin makes senders wait, on a disk with much room.
const maxPending = 8 << 20

// claims hands out disk space. The journal's lock guards it.
type claims struct {
	inFlight int64 // the size of the record that is being written
	promised int64 // since that record; otherwise concurrent writers could all be given the same room
	// base is the lowest size of the live entries since the disk became full, or 0 while it is not. What they grow by
	// comes out of the reserve, however the disk became full: by messages, another program or a lowered quota.
	base int64
	// refused is the size of the largest request that found no room, until Journal.Room takes it.
	refused int64
}

// unwritten returns size plus what was promised and is not in the next record yet.
func (x *claims) unwritten(t *table, size int64) int64 {
	return size + max(x.promised-int64(len(t.pending)), 0)
}

// fits reports whether there is room outside the reserve.
func (x *claims) fits(c *compactor, t *table, size int64) bool {
	size = x.unwritten(t, size)
	return x.inFlight+int64(len(t.pending))+size <= c.room(t, c.space(t, size))
}

// recordFull reports whether senders should wait for the next record. Records shrink with the free space, because the
// largest one needs its room twice. On a full disk nobody waits: the writer may be stuck, and the sender is refused.
func (x *claims) recordFull(c *compactor, t *table) bool {
	pending := int64(len(t.pending))
	if pending <= t.segmentSize {
		return false
	}
	s := c.space(t, 0)
	return pending >= min(maxPending, max(s.margin/2, (s.free-s.reserve)/8)) && x.fits(c, t, 0)
}

func (x *claims) grant(c *compactor, t *table, size int64, reserve bool) bool {
	if x.fits(c, t, size) {
		x.base = 0
	} else if !reserve || !x.fitsInReserve(c, t, x.unwritten(t, size)) {
		x.refused = max(x.refused, size)
		return false
	}
	x.promised += size
	return true
}

func (x *claims) fitsInReserve(c *compactor, t *table, size int64) bool {
	if x.base == 0 || t.live < x.base {
		x.base = max(t.live, 1)
	}
	s := c.space(t, size)
	return t.live-x.base+size <= min(s.margin, (s.free-x.inFlight-s.margin)/4)
}
