package rooms

import (
	"time"

	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
)

const (
	// maxLinkWait is in cluster timeouts. A node needs up to one more than the owner to notice the broken link, and two
	// later it ends its partitions even if it stays in service.
	maxLinkWait = 3
	// dropTime is how long a node that stands aside may need to end its partitions, counted from the last survey at
	// which it was still in service.
	dropTime = moveInterval + statusInterval
)

// A linkWait tells the coordinator whether a node behind a broken link may still serve partitions. A dead node causes
// no wait beyond the time in which the other nodes lose it too.
type linkWait struct {
	first time.Time // when the view became undecided; zero while it is not
	last  time.Time // when it was last undecided
}

// settled records the mesh's current view, and reports whether partitions without a known service may be assigned.
func (w *linkWait) settled(view *mesh.View, timeout time.Duration) bool {
	now := time.Now()
	if !view.Undecided {
		w.first = time.Time{}
		return view.Missing == 0 || now.Sub(w.last) >= dropTime
	}
	if w.first.IsZero() {
		w.first = now
	}
	w.last = now
	return now.Sub(w.first) > maxLinkWait*timeout
}
