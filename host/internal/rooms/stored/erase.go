package stored

import (
	"context"
	"fmt"
	"sync"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/roomwire"
)

// Erase erases an entry, and reports false if the log does not have it.
func (l *Log) Erase(ctx context.Context, id string) (erased bool, err error) {
	writer, number, ok := roomwire.ParseEntryID(id)
	if !ok {
		return false, l.failure(layer.BadOption, "", fmt.Sprintf("%.60q is not the ID of an entry", id))
	}
	if err := l.room.Usable(); err != nil {
		return false, err
	}
	l.opening.drop()
	if writer == l.writer.id {
		l.writer.awaitSettled(ctx, number)
	}
	q := roomwire.LogRequest{Do: roomwire.LogErase, Writer: writer, First: number}
	erased, err = l.eraseStored(ctx, q)
	logID, cameEarly := l.early.find(writer)
	if erased || err != nil || !cameEarly {
		return erased, err
	}
	if err := l.awaitStored(ctx, q, logID); err != nil {
		return false, err
	}
	return l.eraseStored(ctx, q)
}

// awaitStored returns when an entry is stored, or never will be.
func (l *Log) awaitStored(ctx context.Context, q roomwire.LogRequest, logID uint64) error {
	ctx, cancel := l.room.Port.WithDeadline(ctx)
	defer cancel()
	q.Do = roomwire.LogFind
	q.Wait = true
	q.ID = logID
	for {
		answer, _, err := l.service.call(ctx, q, nil)
		if err != nil || !answer.Pending {
			return err
		}
	}
}

func (l *Log) eraseStored(ctx context.Context, q roomwire.LogRequest) (erased bool, err error) {
	proof, found, err := l.prove(ctx, q)
	if !found || err != nil {
		return false, err
	}
	err = layer.WithFreshLogin(ctx, l.room.Port, func() error {
		answer, _, err := l.service.call(ctx, q, proof)
		erased = answer.Erased > 0
		return err
	})
	return erased, err
}

// prove returns the proof for an erasure, which is empty without a secret. It fetches the entry, because the proof must
// vouch for the same hole.
func (l *Log) prove(ctx context.Context, q roomwire.LogRequest) (proof []byte, found bool, err error) {
	if l.envelopes.secret == nil {
		return nil, true, nil
	}
	q.Do = roomwire.LogFind
	answer, payload, err := l.service.call(ctx, q, nil)
	if err != nil {
		return nil, false, err
	}
	records, err := roomwire.ReadLogRecords(payload)
	if err != nil {
		return nil, false, l.failure(layer.UnsupportedPayload, "", err.Error())
	}
	if len(records) == 0 {
		return nil, answer.Info.SnapshotBytes > 0, nil // with a snapshot, the node gives the reason for its refusal
	}
	entry := firstOf(&records[0].LogBatch)
	skipped := uint64(0)
	if content, ok := l.envelopes.openEntry(q.Writer, q.First, entry); ok {
		skipped = l.envelopes.skippedBefore(q.Writer, q.First, entry, content)
	}
	return l.envelopes.proveErasure(q.Writer, q.First, skipped), true, nil
}

const maxEarlyWriters = 1024

// earlyWriters remembers the writers whose entries have come directly, and so may not be stored yet.
type earlyWriters struct {
	mu     sync.Mutex
	logIDs map[uint64]uint64 // by writer: the log's ID at its latest entry
	order  []uint64
}

// note takes a nil summary before the log is open.
func (w *earlyWriters) note(writer uint64, log *roomwire.LogSummary) {
	if log == nil {
		log = &roomwire.LogSummary{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.logIDs == nil {
		w.logIDs = map[uint64]uint64{}
	}
	if _, known := w.logIDs[writer]; !known {
		w.order = append(w.order, writer)
	}
	w.logIDs[writer] = log.ID
	if len(w.order) > maxEarlyWriters {
		delete(w.logIDs, w.order[0])
		w.order = w.order[1:]
	}
}

func (w *earlyWriters) find(writer uint64) (logID uint64, found bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	logID, found = w.logIDs[writer]
	return logID, found
}
