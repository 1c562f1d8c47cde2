package session

import "github.com/hyroute/hyroute/runtime/frame"

// An incarnation identifies one send stream. Its upper 52 bits, the "life", are a run ID: 40 bits of clock in ticks of
// 16 ms, and 12 random bits. Its lower 12 bits, k, count the resets within that run. Incarnations are ordered as
// numbers, and 0 means none.

const (
	kBits    = 12
	kMask    = 1<<kBits - 1
	tickBits = 4 // a tick is 16 ms
	lifeMask = 1<<52 - 1
)

func lifeOf(inc uint64) uint64 { return inc >> kBits }

func kOf(inc uint64) uint64 { return inc & kMask }

// newLife returns the first incarnation of a new run ID, which is higher than all that this table has used.
func (t *Table) newLife() uint64 {
	life := ((t.wall + t.now) >> tickBits << kBits & lifeMask) | t.random.Uint64()&kMask
	if life <= t.life {
		life = t.life + 1
	}
	t.life = life
	return life << kBits
}

// nextIncarnation returns the incarnation that follows inc after a reset. That is the next k of the same run, unless
// the result would not exceed above. In that case it has a new run ID higher than that of above.
func (t *Table) nextIncarnation(inc, above uint64) uint64 {
	next := inc + 1
	if kOf(inc) == kMask {
		next = (lifeOf(inc)+1)<<kBits | 1
	}
	if next <= above {
		life := (lifeOf(above)>>kBits+1)<<kBits | t.random.Uint64()&kMask
		next = life<<kBits | 1
	}
	return next
}

// tags caches the short-frame tags, one for each direction, of a pair of incarnations.
type tags struct {
	mine, peers uint64
	out, in     uint32
}

func (s *Session) tag() *tags {
	if x := &s.tags; x.mine != s.inc || x.peers != s.pinc {
		*x = tags{s.inc, s.pinc, frame.Tag(s.inc, s.pinc), frame.Tag(s.pinc, s.inc)}
	}
	return &s.tags
}
