package session

// An incarnation identifies one send stream. Its upper 52 bits are a run ID: 40 bits of clock in ticks of
// 16 ms, and 12 random bits. Its lower 12 bits count the resets within that run. Incarnations are ordered as
// numbers, and 0 means none.

const (
	resetBits = 12
	resetMask = 1<<resetBits - 1
	tickBits  = 4 // a tick is 16 ms
	runIDMask = 1<<52 - 1
	// maxTicksAhead, about 139 years, is how far a peer can move this side's incarnations ahead of the clock. Without a
	// limit, one hello could make them wrap, in the sessions with all peers.
	maxTicksAhead = 1 << 38
)

func runIDOf(inc uint64) uint64 { return inc >> resetBits }

func resetsOf(inc uint64) uint64 { return inc & resetMask }

// newRun returns the first incarnation of a new run ID, which is higher than all that this table has used.
func (v *env) newRun() uint64 {
	run := ((v.wall + v.now) >> tickBits << resetBits & runIDMask) | v.random.Uint64()&resetMask
	if run <= v.runID {
		run = v.runID + 1
	}
	v.runID = run
	return run << resetBits
}

// nextIncarnation returns the incarnation that follows inc after a reset. The result is greater than both inc and
// above, up to maxTicksAhead. It is the next reset number of the same run if possible. Otherwise it has a run ID that
// this table has not used, because a NOTICE names the stream of a long frame only by its incarnation.
func (v *env) nextIncarnation(inc, above uint64) uint64 {
	lastTick := (v.wall+v.now)>>tickBits + maxTicksAhead
	if runIDOf(above)>>resetBits > lastTick {
		above = lastTick << resetBits << resetBits
	}
	if resetsOf(inc) < resetMask && inc >= above {
		return inc + 1
	}
	run := runIDOf(inc) + 1
	if inc < above {
		run = (runIDOf(above)>>resetBits+1)<<resetBits | v.random.Uint64()&resetMask
	}
	v.runID = max(run, v.runID+1)
	return v.runID<<resetBits | 1
}
