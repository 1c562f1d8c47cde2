package durable

import (
	"context"
	"errors"
)

// Read implements journal.Log. Like a write, it is repeated until JetStream answers.
func (l *fencedLog) Read(ctx context.Context, first, last uint64, visit func(uint64, []byte) error) error {
	var record []byte
	for next, position := first, first; position <= last; {
		chunks, err := l.readStored(ctx, next, max(last, next)-next+1) // the last record may have further chunks
		if err != nil {
			return err
		}
		for _, c := range chunks {
			if record == nil {
				record = c.payload
			} else {
				record = append(record, c.payload...)
			}
			if c.kind == final {
				if err := visit(position, record); err != nil {
					return err
				}
			}
			next++
			if c.kind != partial {
				record = nil
				position = next
			}
		}
	}
	return nil
}

// readStored returns between one and count chunks. It may run concurrently with a write.
func (l *fencedLog) readStored(ctx context.Context, first, count uint64) (chunks []chunk, err error) {
	chunks, count = l.tail.read(first, count)
	if len(chunks) > 0 {
		return chunks, nil
	}
	err = l.retry(ctx, func(ctx context.Context) error {
		chunks = l.stream.scan(ctx, first, count)
		if len(chunks) > 0 {
			return nil
		}
		c, err := l.stream.get(ctx, first)
		chunks = []chunk{c}
		if !errors.Is(err, ErrDamaged) {
			return err
		}
		current, problem := l.stream.js.Stream(ctx, l.stream.name)
		if problem != nil {
			return problem
		}
		// The chunk was trimmed. If this journal still needs it, a later owner did that.
		if current.CachedInfo().State.FirstSeq > first {
			return ErrLost
		}
		return err
	})
	return chunks, err
}
