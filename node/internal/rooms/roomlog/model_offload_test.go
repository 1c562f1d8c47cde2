package roomlog

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/blob/blobtest"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

const modelIdle = time.Second

func (m *model) start(t *testing.T, disk *journaltest.Log, stream *blobtest.Stream) {
	defer func() { m.node.secret = m.check }()
	if stream == nil {
		m.node = start(t, disk, modelRetention).run()
		return
	}
	m.stages.moments = nil
	m.node = start(t, disk, modelRetention, func(n *node) {
		policy := Policy{Idle: modelIdle, Section: 3, ScrubDelay: 5 * modelIdle, DeferredScrubDelay: 20 * modelIdle}
		policy.Observe = func(stage Stage) { m.stages.note(n, stage) }
		offloadTo(stream, policy)(n)
		if stream.Copies > 0 {
			n.offloader.Files = wastefulFiles{blobtest.Files{Stream: stream}}
		}
	}).run()
}

// wastefulFiles claims that each file has much waste, so that all parts move after each change.
type wastefulFiles struct{ blobtest.Files }

const claimedWaste = 1 << 26

func (f wastefulFiles) Size(ctx context.Context) (int64, error) {
	_, err := f.Files.Size(ctx)
	return int64(f.Len()) * claimedWaste, err
}

func (f wastefulFiles) List(ctx context.Context) ([]blob.File, error) {
	files, err := f.Files.List(ctx)
	for i := range files {
		files[i].MessageBytes += claimedWaste
		files[i].Size = 1
	}
	return append(files, blob.File{}), err
}

// failOnce makes the next request of some kind fail.
func (m *model) failOnce() {
	if m.stream == nil {
		return
	}
	m.seen["fault"]++
	kinds := []string{"create", "state", "put", "stored", "get", "delete", "files"}
	kind, failed := kinds[m.random.IntN(len(kinds))], atomic.Bool{}
	m.stream.SetFault(func(_ context.Context, request string) error {
		if request == kind && !failed.Swap(true) {
			return errors.New("a fault")
		}
		return nil
	})
}

// A stageRecorder keeps what a kill at each Stage would have left.
type stageRecorder struct {
	mu      sync.Mutex
	moments []moment
}

func (r *stageRecorder) note(n *node, stage Stage) {
	if stage == StageCopying || stage == StageReturned {
		_ = n.journal.Sync() // a kill before this is like one at the stage before
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for {
		if now := (moment{records: n.disk.Len(), stream: n.stream.Crash(), stage: stage}); now.records == n.disk.Len() {
			r.moments = append(r.moments, now)
			return
		}
	}
}

// take returns the moments of a step that ends with these logs. They have its change from StageReturned on.
func (r *stageRecorder) take(history []moment, logs map[string]modelLog) (moments []moment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	moments, r.moments = r.moments, nil
	for i, m := range moments {
		if moments[i].logs = logs; slices.Index(Stages, m.stage) < slices.Index(Stages, StageReturned) {
			moments[i].logs = history[len(history)-1].logs
		}
	}
	return moments
}
