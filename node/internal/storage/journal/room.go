package journal

import "math"

// Room says how many bytes are left for data that is stored outside the log.
type Room struct {
	Disk, Quota int64 // for new messages; negative beyond the limit
	Usable      int64 // of the disk and its reserve, for work that gives the space back
	Refused     int64 // the size of the largest request that found no room since the last call of Journal.Room
}

// Room returns the space that is left, and resets the Refused counter.
func (j *Journal) Room() Room {
	j.mu.Lock()
	defer j.mu.Unlock()
	t := &j.table
	c := &j.compactor
	s := c.space(t, 0)
	r := Room{
		Disk: s.free - s.reserve, Quota: math.MaxInt64 / 2, Usable: s.free - s.margin/4, Refused: j.claims.refused,
	}
	if c.quota > 0 {
		r.Quota = c.quota - t.span() - c.blobs
	}
	j.claims.refused = 0
	return r
}
