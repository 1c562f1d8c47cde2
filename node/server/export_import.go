package server

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/node/internal/storage/archive"
	"github.com/hyroute/hyroute/node/internal/storage/durable"
)

// TransferOptions are the options of Export and Import.
type TransferOptions struct {
	WithoutKey bool              // leave the node's private key out
	Progress   func(bytes int64) // called with the total size of the records so far; may be nil
}

// An Archive describes what was exported, imported or checked.
type Archive struct {
	Domain  string // the domain of the exported node
	Created time.Time
	Bytes   int64  // the total size of the journal records
	KeyID   string // the ID by which peers know the node; empty if the archive has no key
}

func describeArchive(h archive.Header) (a Archive) {
	if key, err := identity.FromSeed(h.Key); err == nil {
		a.KeyID = key.ID()
	}
	a.Domain = h.Domain
	a.Created = h.Created
	return a
}

// counting wraps visit so that each record is added to a.Bytes and reported as progress. The wrapper fails once ctx
// ends.
func (a *Archive) counting(ctx context.Context, o TransferOptions, visit func([]byte) error) func([]byte) error {
	return func(record []byte) error {
		a.Bytes += int64(len(record))
		if o.Progress != nil {
			o.Progress(a.Bytes)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return visit(record)
	}
}

// Export writes everything that a stopped node or cluster has stored to an archive (docs/command.md). It uses only the
// Domain, the storage fields and the Logger of c. If Export fails, Import refuses the partial output.
func Export(ctx context.Context, c Config, out io.Writer, o TransferOptions) (a Archive, err error) {
	err = withIdleStorage(ctx, &c, mustExist, func(ctx context.Context, s idleStorage) (err error) {
		h := archive.Header{Domain: c.Domain, Created: time.Now().UTC().Truncate(time.Second)}
		if err := s.findJournal(ctx); err != nil {
			return err
		}
		records, err := s.planExport(ctx)
		if err != nil {
			return err
		}
		h.Journal = durable.Format
		if !o.WithoutKey {
			if h.Key, err = s.storedKey(ctx); err != nil {
				return err
			}
		}
		a = describeArchive(h)
		w, err := archive.NewWriter(out, h)
		if err != nil {
			return err
		}
		if err := records.visit(ctx, a.counting(ctx, o, w.Record)); err != nil {
			return err
		}
		return w.Close()
	})
	return a, err
}

// Import stores an archive, under c's Domain, in a stopped node or cluster that has no messages or subscriptions. It
// marks the target before it reads the archive. If Import fails or is killed, no node starts on that storage until
// another Import has succeeded.
func Import(ctx context.Context, c Config, in io.Reader, o TransferOptions) (a Archive, err error) {
	err = withIdleStorage(ctx, &c, mayBeNew, func(ctx context.Context, s idleStorage) error {
		im, err := durable.BeginImport(ctx, s.journal.JetStream, s.journalOptions())
		if err != nil {
			return err
		}
		defer im.Close()
		if a, err = s.store(ctx, im, in, o); err != nil {
			return fmt.Errorf("%w; no node will start on the target until an import succeeds", err)
		}
		s.awaitReplicas(ctx)
		return nil
	})
	return a, err
}

func (s idleStorage) store(
	ctx context.Context, im *durable.Importer, in io.Reader, o TransferOptions,
) (Archive, error) {
	r, err := archive.NewReader(in, durable.Format)
	if err != nil {
		return Archive{}, err
	}
	if o.WithoutKey {
		r.Key = nil
	}
	a := describeArchive(r.Header)
	err = r.Records(a.counting(ctx, o, func(record []byte) error { return im.Add(ctx, record) }))
	if err == nil && r.Key != nil {
		err = s.replaceKey(ctx, r.Key)
	}
	if err == nil {
		err = im.Commit(ctx)
	}
	return a, err
}

// CheckArchive reads a whole archive and verifies its checksums.
func CheckArchive(ctx context.Context, in io.Reader) (Archive, error) {
	r, err := archive.NewReader(in, durable.Format)
	if err != nil {
		return Archive{}, err
	}
	a := describeArchive(r.Header)
	err = r.Records(a.counting(ctx, TransferOptions{}, func([]byte) error { return nil }))
	return a, err
}

// AssistExport runs only the storage of a cluster member, until an Export on another member has succeeded.
func AssistExport(ctx context.Context, c Config) error { return assist(ctx, &c, mustExist) }

// AssistImport is like [AssistExport], but waits for an Import on another member.
func AssistImport(ctx context.Context, c Config) error { return assist(ctx, &c, mayBeNew) }
