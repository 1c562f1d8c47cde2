package stored

import (
	"context"
	"fmt"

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
	records, err := roomwire.ReadLogRecords(payload, answer.Version)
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
