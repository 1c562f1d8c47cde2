package journal

// maxPending is the size of the pending record at which Begin makes senders wait, if the disk has plenty of room.
const maxPending = 8 << 20

// claims accounts for the disk space that was granted to writes that are not stored yet. Journal.mu guards it.
type claims struct {
	inFlight int64 // the size of the record that is being written
	// promised is the space granted since the last record was sealed. Counting it keeps concurrent writers from being
	// granted the same space.
	promised int64
	// base is the lowest total size of the live entries since the disk became full, or 0 while it is not full. Growth
	// above base counts against the reserve, whether messages, another program or a lowered quota filled the disk.
	base int64
	// refused is the size of the largest request that found no room. Journal.Room reads and resets it.
	refused int64
}

// unwritten returns size plus the granted bytes that are not in the pending record yet.
func (cs *claims) unwritten(t *table, size int64) int64 {
	return size + max(cs.promised-int64(len(t.pending)), 0)
}

// fits reports whether there is room outside the reserve.
func (cs *claims) fits(c *compactor, t *table, size int64) bool {
	size = cs.unwritten(t, size)
	s := c.space(t, size)
	s.free -= cs.inFlight // the quota has counted that record since it was sealed
	return int64(len(t.pending))+size <= c.room(t, s)
}

// recordFull reports whether senders should wait until the pending record is sealed. The size limit shrinks with the
// free space, because compaction needs room for a second copy of the largest record. On a full disk recordFull returns
// false: the writer may be stuck, and the sender is refused instead.
func (cs *claims) recordFull(c *compactor, t *table) bool {
	pending := int64(len(t.pending))
	if pending <= t.segmentSize {
		return false
	}
	s := c.space(t, 0)
	return pending >= min(maxPending, max(s.margin/2, (s.free-s.reserve)/8)) && cs.fits(c, t, 0)
}

func (cs *claims) grant(c *compactor, t *table, size int64, reserve bool) bool {
	granted := cs.fits(c, t, size)
	if granted {
		cs.base = 0
	} else if reserve {
		granted = cs.fitsInReserve(c, t, cs.unwritten(t, size))
	}
	if !granted {
		cs.refused = max(cs.refused, size)
		return false
	}
	cs.promised += size
	return true
}

func (cs *claims) fitsInReserve(c *compactor, t *table, size int64) bool {
	if cs.base == 0 || t.live < cs.base {
		cs.base = max(t.live, 1)
	}
	s := c.space(t, size)
	return t.live-cs.base+size <= min(s.margin, (s.free-cs.inFlight-s.margin)/4)
}
