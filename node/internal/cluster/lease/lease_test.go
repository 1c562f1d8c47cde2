package lease

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn/natstest"
)

func open(t *testing.T, s *natstest.Server, duration time.Duration) *Lease {
	t.Helper()
	l, err := Open(t.Context(), s.Connect("localhost"), duration)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func acquire(t *testing.T, l *Lease) *Term {
	t.Helper()
	term, err := l.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(term.Resign)
	return term
}

func TestHeldUntilResigned(t *testing.T) {
	s := natstest.Single(t)
	first := acquire(t, open(t, s, time.Hour))
	first.Serve()
	other := open(t, s, time.Hour)
	brief, cancel := context.WithTimeout(t.Context(), 2*tick)
	defer cancel()
	if _, err := other.Acquire(brief); err == nil {
		t.Fatal("acquired a lease that is held")
	}
	for h, changed := other.Holder(); !h.Serving; h, changed = other.Holder() {
		<-changed
	}
	first.Resign()
	acquire(t, other)
}

func TestSilentHolderIsReplaced(t *testing.T) {
	s := natstest.Single(t)
	first := acquire(t, open(t, s, time.Hour))
	first.lease.conn.Close()
	acquire(t, open(t, s, 2*tick))
}

func TestReplacedHolderStepsDown(t *testing.T) {
	term := acquire(t, open(t, natstest.Single(t), time.Hour))
	if _, err := term.lease.bucket.PutString(t.Context(), key, "other"); err != nil {
		t.Fatal(err)
	}
	<-term.Context.Done()
	term.Resign()
	entry, err := term.lease.bucket.Get(t.Context(), key)
	if cause := context.Cause(term.Context); err != nil || string(entry.Value()) != "other" || !errors.Is(cause, ErrTaken) {
		t.Errorf("the term ended with %v and left %v, %v", cause, entry, err)
	}
}

func TestStaleNewsIsNoSignOfLife(t *testing.T) {
	v := newView(2)
	v.stored("new", 5)
	v.age()
	v.stored("new", 5)
	v.announced(Holder{Term: "old", Revision: 4, Serving: true})
	v.age()
	if h, _ := v.Holder(); h != (Holder{Revision: 5}) {
		t.Errorf("got %+v, want a free lease", h)
	}
}

func TestUnfitHolderGivesWayToAnEligibleNode(t *testing.T) {
	s := natstest.Single(t)
	var unfit atomic.Bool
	first := open(t, s, time.Hour)
	first.Unfit = unfit.Load
	first.Eligible = func() bool { return !unfit.Load() }
	term := acquire(t, first)
	unfit.Store(true)
	<-term.Context.Done()
	if cause := context.Cause(term.Context); !errors.Is(cause, ErrUnfit) {
		t.Errorf("the term ended with %v", cause)
	}
	term.Resign()
	brief, cancel := context.WithTimeout(t.Context(), 2*tick)
	defer cancel()
	if _, err := first.Acquire(brief); err == nil {
		t.Fatal("a node that is not eligible acquired the lease")
	}
	second := open(t, s, time.Hour)
	second.Node = 1<<63 + 5
	holder := Holder{Term: acquire(t, second).ID}
	if node := holder.Node(); node != second.Node {
		t.Errorf("the term %s names the node %d", holder.Term, node)
	}
}
