package durable

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"
)

// PeekFormat returns the format of a journal that another node is writing. It makes one attempt, and changes nothing.
func PeekFormat(ctx context.Context, js jetstream.JetStream, o Options) (int, error) {
	handle, err := js.Stream(ctx, o.Stream)
	if err != nil {
		return 0, err
	}
	s := stream{js: js, name: o.Stream, handle: handle}
	c, err := s.get(ctx, handle.CachedInfo().State.LastSeq)
	return int(c.format), err
}

// setFormat records and reports the journal's format. Call it before the first chunk of that format is written.
func (l *fencedLog) setFormat(format byte) {
	l.format = format
	if l.onFormat != nil {
		l.onFormat(int(format))
	}
}
