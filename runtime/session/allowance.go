package session

// allowance limits the bytes sent on a path in one step of the Table. The limit grows while the path takes all of it,
// and is halved when the path reports that it is blocked. This keeps a slow path's write buffer short, so that a PING
// at the end of that buffer is answered in time.
type allowance struct {
	step    uint64 // the Table.step in which the path last sent
	bytes   int    // bytes sent in that step
	perStep int    // the limit per step; 0: a quarter of Numbers.Turn
}

// left reports whether more may be sent in this step.
func (a *allowance) left(t *Table) bool {
	a.begin(t)
	return a.bytes < a.limit(t)
}

// begin resets the byte count if a new step has begun.
func (a *allowance) begin(t *Table) {
	if a.step != t.step {
		a.step = t.step
		a.bytes = 0
	}
}

func (a *allowance) limit(t *Table) int {
	if a.perStep == 0 {
		return t.numbers.Turn / 4
	}
	return a.perStep
}

// spend records that n bytes were sent, and reports whether they used up this step's allowance.
func (a *allowance) spend(t *Table, n int) (last bool) {
	a.begin(t)
	before := a.bytes
	limit := a.limit(t)
	a.bytes += n
	if before >= limit || a.bytes < limit {
		return false
	}
	a.perStep = min(limit+min(limit, t.numbers.Frame)/4, t.numbers.Turn)
	a.bytes = max(a.bytes, a.perStep)
	return true
}

func (a *allowance) blocked(t *Table, least int) { a.perStep = max(a.limit(t)/2, least) }

// allowance returns the path's allowance. All peers behind a relay share one.
func (pt *path) allowance() *allowance {
	if pt.relay != nil {
		return &pt.relay.stepLimit
	}
	return &pt.stepLimit
}

// spent records that n bytes were sent on the path. If that uses up the allowance, the peer continues in a later step,
// which gives the host a chance to report that the path is blocked. A relay's scheduler remembers its peers itself.
func (pt *path) spent(t *Table, n int) {
	usedUp := pt.allowance().spend(t, n)
	if usedUp && pt.relay == nil {
		t.park(pt.peer)
	}
}

// frameSize returns the size limit of the next frame. Small frames keep a PING from waiting long on a slow path, and
// show a page that its socket moves.
func (pt *path) frameSize(t *Table) int {
	return min(max(pt.allowance().limit(t)/2, t.numbers.Frame), pt.flight.frameSize(t))
}
