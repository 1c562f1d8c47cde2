package durable

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/node/internal/storage/natsfiles"
)

// recreateStreams creates a single node's streams again if their files exist but their settings are lost. Until then
// NATS ignores those files. A cluster member gets the settings from its cluster instead.
func recreateStreams(ctx context.Context, js jetstream.JetStream, o Options) error {
	if o.Dir == "" || o.Replicas > 1 {
		return nil
	}
	journal := stream{js: js, name: o.Stream}
	for name, create := range map[string]func() error{
		o.Stream:     func() error { return journal.createJournal(ctx, o.Replicas) },
		o.BlobStream: func() error { return newBlobStream(js, o, nil).Create(ctx) },
	} {
		dir, hasFiles := natsfiles.Folder(o.Dir).BlocksOf(name)
		if !hasFiles {
			continue
		}
		_, err := js.Stream(ctx, name)
		if errors.Is(err, jetstream.ErrStreamNotFound) {
			err = create()
		}
		if err != nil {
			return fmt.Errorf("NATS cannot open %s: %w", dir, err)
		}
	}
	return nil
}
