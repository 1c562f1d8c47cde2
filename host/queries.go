package host

import (
	"context"
	"slices"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
)

// queries holds the queries that the core has not answered yet, and the logs of path changes and routing decisions that
// the host adds to the answers. The loop owns it.
type queries struct {
	pending   map[uint64]*query // by job
	last      uint64
	paths     pathHistory
	decisions []Decision // the most recent decisions, oldest first
}

// A query is one request for information or a policy change, made to the core. Its functions run on the loop: ask adds
// the event for the core, and answer is called with each effect for the job until it returns true.
type query struct {
	ask    func(l *loop, job uint64)
	answer func(l *loop, e engine.Effect) (complete bool)
	done   chan struct{}
	failed bool // the core failed on the query's event
}

func newQuery(ask func(*loop, uint64), answer func(*loop, engine.Effect) bool) *query {
	return &query{ask: ask, answer: answer, done: make(chan struct{})}
}

func (q *query) apply(l *loop) { q.ask(l, l.queries.add(q)) }

// query submits q to the loop and waits for the core's answer. It fails if ctx ends or the runtime closes first.
func (r *Runtime) query(ctx context.Context, q *query) error {
	if r.inbox.put(q) {
		select {
		case <-q.done:
		case <-r.done:
		case <-ctx.Done():
			return contextError(ctx)
		}
	}
	if !isClosed(q.done) || q.failed {
		return &Error{Code: Closed}
	}
	return nil
}

func newQueries() *queries { return &queries{pending: map[uint64]*query{}} }

func (s *queries) add(q *query) (job uint64) {
	s.last++
	s.pending[s.last] = q
	return s.last
}

// answered passes an effect to the query with that job number. A nil effect makes the query fail.
func (s *queries) answered(l *loop, job uint64, e engine.Effect) {
	if q := s.pending[job]; q != nil && (e == nil || q.answer(l, e)) {
		delete(s.pending, job)
		q.failed = e == nil
		close(q.done)
	}
}

// repeat submits the pending queries to a core that has replaced the previous one.
func (s *queries) repeat(l *loop) {
	for job, q := range s.pending {
		q.ask(l, job)
	}
}

func (s *queries) logDecision(d Decision) { s.decisions = remember(s.decisions, d) }

func (s *queries) logPath(e *engine.PathChanged, at time.Time) { s.paths.took(e, at) }

func (s *queries) pathsTaken() []PathTaken { return slices.Clone(s.paths.taken) }

// decisionsTo returns the logged routing decisions for a recipient, oldest first.
func (s *queries) decisionsTo(to address.Address) (about []Decision) {
	for _, d := range s.decisions {
		if d.To == to.String() {
			about = append(about, d)
		}
	}
	return about
}
