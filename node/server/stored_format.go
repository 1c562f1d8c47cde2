package server

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hyroute/hyroute/node/internal/cluster/lease"
	"github.com/hyroute/hyroute/node/internal/storage/durable"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/web"
)

// peekInterval is how often a node reads the format from the journal while the queue owner runs a release that does not
// announce the format.
const peekInterval = 10 * time.Second

var formatInfo = prometheus.NewDesc(namespace+"_storage_format_info",
	"The journal's format, the oldest release that opens it, and this node's release.",
	[]string{"format", "oldest_release", "release"}, nil)

// A storedFormat is the journal's format, as far as this node knows. It is safe for concurrent use.
type storedFormat struct {
	logger *slog.Logger

	mu     sync.Mutex
	format int // 0 until it is known
}

func (f *storedFormat) get() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.format
}

// raise records a higher format. It ignores lower values as stale, since a journal's format never decreases. It logs
// each change, as a warning if the format rules out a rollback to some release.
func (f *storedFormat) raise(format int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if format <= f.format {
		return
	}
	f.format = format
	level := slog.LevelInfo
	if format > 1 {
		level = slog.LevelWarn
	}
	const text = "no action is needed unless you downgrade: the stored data needs at least the release named here"
	f.logger.Log(context.Background(), level, text, "format", format, "oldest_release", journal.OldestRelease(format))
}

// readable returns an error if the stored format is too new for this release, so that this node could not take over the
// queues.
func (f *storedFormat) readable() error {
	if format := f.get(); format > journal.Format {
		const text = "%w: it has format %d, and this version reads format %d"
		return fmt.Errorf(text, durable.ErrNewerFormat, format, journal.Format)
	}
	return nil
}

func (f *storedFormat) collect(out chan<- prometheus.Metric) {
	if format := f.get(); format > 0 {
		out <- prometheus.MustNewConstMetric(formatInfo, prometheus.GaugeValue, 1,
			strconv.Itoa(format), journal.OldestRelease(format), web.Version())
	}
}

// followFormat keeps a cluster node's storedFormat up to date until ctx ends. It must be called after some node has
// begun to serve the queues. It returns an error if this node cannot read the current format.
func (s *Server) followFormat(ctx context.Context) error {
	l := s.owner.gateway.lease
	holder, changed := l.Holder()
	s.learnFormat(ctx, holder)
	s.group.Go(func() {
		for ticks := time.Tick(peekInterval); ; {
			select {
			case <-changed:
			case <-ticks:
			case <-ctx.Done():
				return
			}
			holder, changed = l.Holder()
			s.learnFormat(ctx, holder)
		}
	})
	return s.storage.format.readable()
}

func (s *Server) learnFormat(ctx context.Context, holder lease.Holder) {
	switch {
	case holder.Format > 0:
		s.storage.format.raise(holder.Format)
	case holder.Serving:
		ctx, cancel := context.WithTimeout(ctx, formatWait)
		defer cancel()
		if format, err := durable.PeekFormat(ctx, s.storage.journal.JetStream, s.storage.journalOptions()); err == nil {
			s.storage.format.raise(format)
		}
	}
}
