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

func (qs *queries) add(q *query) (job uint64) {
	qs.last++
	qs.pending[qs.last] = q
	return qs.last
}

// answered passes an effect to the query with that job number. A nil effect makes the query fail.
func (qs *queries) answered(l *loop, job uint64, e engine.Effect) {
	if q := qs.pending[job]; q != nil && (e == nil || q.answer(l, e)) {
		delete(qs.pending, job)
		q.failed = e == nil
		close(q.done)
	}
}

// repeat submits the pending queries to a core that has replaced the previous one.
func (qs *queries) repeat(l *loop) {
	for job, q := range qs.pending {
		q.ask(l, job)
	}
}

func (qs *queries) logDecision(d Decision) { qs.decisions = appendToLog(qs.decisions, d) }

func (qs *queries) logPath(e *engine.PathChanged, at time.Time) { qs.paths.add(e, at) }

func (qs *queries) pathsTaken() []PathTaken { return slices.Clone(qs.paths.taken) }

// decisionsTo returns the logged routing decisions for a recipient, oldest first.
func (qs *queries) decisionsTo(to address.Address) (about []Decision) {
	for _, d := range qs.decisions {
		if d.To == to.String() {
			about = append(about, d)
		}
	}
	return about
}
