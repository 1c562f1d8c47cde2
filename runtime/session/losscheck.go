package session

import "github.com/hyroute/hyroute/runtime/snapshot"

// A lossCheck finds out whether a relay has lost chunks, or is only slow (session.md 4.2). A relay keeps order, so the
// answer to a PING acknowledges all the chunks before it that have arrived. To resend on a timeout alone would add to
// the queue that caused the timeout.
type lossCheck struct {
	through   uint64 // the last chunk that was sent before the check began; 0: no check is running
	sentBytes uint64 // flight.sentBytes at that time
}

// checkForLoss sends a PING behind the unseen chunks on relay pt. It goes in this session, so that the answer has this
// session's seen. It is also sent if the path's limit is full. No acknowledgement confirms repeats or lost frames, so
// only the answer makes room, and no periodic PING follows one that is on its way (see pingMakesRoom).
func (tx *transmitter) checkForLoss(v *env, pt *path) {
	cur := tx.cursor(pt)
	needsAnswer := cur.at > tx.out.seen || pt.flight.full(v)
	if !needsAnswer || !pt.open() {
		return
	}
	if cur.check.through <= tx.out.seen {
		cur.check = lossCheck{through: cur.at, sentBytes: pt.flight.sentBytes}
	}
	tx.session.transmitBare(v, pt, bareFrame{ping: pt.newPing(v, false)})
}

// finishLossCheck resends the unseen chunks if the answer to PING p shows that some of them were lost.
func (tx *transmitter) finishLossCheck(v *env, pt *path, p ping) {
	cur := tx.cursor(pt)
	if cur.check.through == 0 || p.sentBytes < cur.check.sentBytes {
		return
	}
	lost := tx.out.seen < cur.check.through
	cur.check = lossCheck{}
	if lost {
		tx.rewind(pt)
		pt.flight.loseAll()
	}
}

func (l *lossCheck) snapshot(c *snapshot.Codec) {
	if c.Since(15) {
		c.Uint64(&l.through)
		c.Uint64(&l.sentBytes)
	}
}
