package session

// allowance limits the bytes sent on a path in one step of the Table. The limit grows while the path takes all of it,
// and is halved when the path reports that it is blocked. This keeps a slow path's write buffer short, so that a PING
// at the end of that buffer is answered in time.
type allowance struct {
	step    uint64 // the env.step in which the path last sent
	bytes   int    // bytes sent in that step
	perStep int    // the limit per step; 0: a quarter of Numbers.Turn
}

// left reports whether more may be sent in this step.
func (a *allowance) left(v *env) bool {
	a.begin(v)
	return a.bytes < a.limit(v)
}

// begin resets the byte count if a new step has begun.
func (a *allowance) begin(v *env) {
	if a.step != v.step {
		a.step = v.step
		a.bytes = 0
	}
}

func (a *allowance) limit(v *env) int {
	if a.perStep == 0 {
		return v.numbers.Turn / 4
	}
	return a.perStep
}

// spend records that n bytes were sent, and reports whether they used up this step's allowance.
func (a *allowance) spend(v *env, n int) (last bool) {
	a.begin(v)
	before := a.bytes
	limit := a.limit(v)
	a.bytes += n
	if before >= limit || a.bytes < limit {
		return false
	}
	a.perStep = min(limit+min(limit, v.numbers.Frame)/4, v.numbers.Turn)
	a.bytes = max(a.bytes, a.perStep)
	return true
}

func (a *allowance) blocked(v *env, least int) { a.perStep = max(a.limit(v)/2, least) }

// allowance returns the path's allowance. All peers behind a relay share one.
func (pt *path) allowance() *allowance {
	if pt.relay != nil {
		return &pt.relay.socket.stepLimit
	}
	return &pt.channel.stepLimit
}

// spent records that n bytes were sent on the path. If that uses up the allowance, the peer continues in a later step,
// which gives the host a chance to report that the path is blocked. A relay's scheduler remembers its peers itself.
func (pt *path) spent(v *env, n int) {
	usedUp := pt.allowance().spend(v, n)
	if usedUp && pt.channel != nil {
		v.work.park(pt.peer)
	}
}

// frameSize returns the size limit of the next frame. Small frames keep a PING from waiting long on a slow path, and
// show a page that its socket moves.
func (pt *path) frameSize(v *env) int {
	return min(max(pt.allowance().limit(v)/2, v.numbers.Frame), pt.flight.frameSize(v))
}
