package server

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/durable"
)

// exportedRecords produces the records of an archive: those of the journal, with offloaded room logs converted back to
// ordinary entries, and without what was removed from logs.
type exportedRecords struct {
	js      jetstream.JetStream
	options durable.Options
	logs    *roomlog.Exporter
}

func (s idleStorage) planExport(ctx context.Context) (r exportedRecords, err error) {
	r.js = s.journal.JetStream
	r.options = s.journalOptions()
	r.logs = &roomlog.Exporter{}
	return r, durable.Export(ctx, r.js, r.options, r.logs.Scan)
}

func (r exportedRecords) visit(ctx context.Context, visit func(record []byte) error) error {
	err := durable.Export(ctx, r.js, r.options, func(record []byte) error { return r.logs.Filter(record, visit) })
	if err != nil {
		return err
	}
	stream := durable.ReadBlobs(r.js, r.options)
	return r.logs.Finish(func(from blob.Ref, offset, size int) (data []byte, err error) {
		limited, cancel := context.WithTimeout(ctx, replicaWait)
		defer cancel()
		err = natsconn.Retry(limited, func(context.Context) (err error) { // each request has its own time limit
			data, err = from.Read(limited, stream, offset, size)
			return err
		})
		return data, err
	}, visit)
}
