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

// peekInterval is how often a node reads the format from the journal, while the owner is too old to announce it.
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

// raise ignores stale news, since a journal's format never falls. It logs each change, as a warning if that rules out a
// rollback to some release.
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
	f.logger.Log(context.Background(), level, "releases before oldest_release cannot open the stored data",
		"format", format, "oldest_release", journal.OldestRelease(format))
}

// readable returns an error if this node could not take the queues over.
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

// followFormat learns the format on a node of a cluster, once some node serves the queues. It returns an error if this
// node does not read it.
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
