package engine

import "github.com/hyroute/hyroute/runtime/snapshot"

// job is a request to a node that awaits its answer.
type job interface {
	answered(a *RegistryAnswered)
	sentTo() *nodeConn
	marker
}

// jobTable allocates job numbers and matches the answers of nodes to pending requests.
type jobTable struct {
	last    uint64
	pending map[uint64]job
}

// start returns a new job number. The answer goes to j, or is ignored if j is nil.
func (t *jobTable) start(j job) uint64 {
	t.last++
	t.expect(t.last, j)
	return t.last
}

// expect registers j to receive the answer to job id. It does nothing if id is 0 or j is nil.
func (t *jobTable) expect(id uint64, j job) {
	if id != 0 && j != nil {
		t.pending[id] = j
	}
}

func (t *jobTable) answer(a *RegistryAnswered) {
	if j := t.pending[a.Job]; j != nil {
		t.cancel(a.Job)
		j.mark()
		j.answered(a)
	}
}

func (t *jobTable) cancel(id uint64) { delete(t.pending, id) }

func (t *jobTable) cancelSentTo(n *nodeConn) {
	for id, j := range t.pending {
		if j.sentTo() == n {
			t.cancel(id)
		}
	}
}

func (t *jobTable) restarted() { clear(t.pending) }

// snapshot writes or reads only the counter. Each part calls expect for its own jobs when it reads its section.
func (t *jobTable) snapshot(c *snapshot.Codec) { c.Uint64(&t.last) }
