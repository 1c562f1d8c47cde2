package engine

import "github.com/hyroute/hyroute/runtime/snapshot"

// noPathPause is the long backoff between attempts to connect to a peer to which ICE finds no path. Each attempt costs
// hundreds of UDP packets, and another attempt is unlikely to succeed until a network changes.
type noPathPause struct {
	attempts uint64 // consecutive attempts that found no path
	until    uint64 // end of the pause
}

// The first and the longest pause are given in multiples of Numbers.Connect.
const (
	firstNoPathPause   = 2
	longestNoPathPause = 20
)

func (w *noPathPause) extend(now uint64, n *Numbers) {
	w.until = now + backoff(firstNoPathPause*n.Connect, w.attempts, longestNoPathPause*n.Connect)
	w.attempts++
}

func (w *noPathPause) active(now uint64) bool { return now < w.until }

// skip ends the current pause but keeps the attempt count, so that the next pause is still longer.
func (w *noPathPause) skip(now uint64) { w.until = min(w.until, now) }

// recent reports whether this runtime or the peer may still be pausing. The peer's pause may be the longer one.
func (w *noPathPause) recent(now uint64, n *Numbers) bool {
	return w.attempts > 0 && now < w.until+longestNoPathPause*n.Connect
}

func (w *noPathPause) snapshot(c *snapshot.Codec) {
	if c.Since(11) {
		snapshotNumbers(c, &w.attempts, &w.until)
	}
}
