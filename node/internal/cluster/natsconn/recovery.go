package natsconn

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

const (
	recoveryInterval = 2 * time.Second
	probeSize        = 1 << 20
	// syncDelay is how long after a write a member may learn that its sync has failed. It covers NATS's interval
	// between syncs, and the time for which a disk is retried.
	syncDelay = 2 * time.Minute
)

// An outage lasts from a failed write until the unsynced data is stored again.
type outage struct {
	began atomic.Pointer[time.Time] // nil between outages
	count atomic.Uint64
}

func (o *outage) begin() {
	first := o.began.CompareAndSwap(nil, new(time.Now()))
	if first {
		o.count.Add(1)
	}
}

func (o *outage) end() { o.began.Store(nil) }

// restartAfterFailures replaces the server once its folder can be written again. After one failed write, as on a full
// disk, JetStream refuses all others. Connections follow the new server by themselves.
func (s *Server) restartAfterFailures(ctx context.Context) {
	for {
		select {
		case <-time.After(recoveryInterval):
		case <-ctx.Done():
			return
		}
		cause := s.log.failure.Load()
		if cause == nil {
			continue
		}
		problem := probeDisk(s.options.StoreDir)
		if problem == nil {
			s.log.logger.Warn("restarting storage after a failed write", "cause", *cause)
			if err := s.restart(func() error { return nil }); err != nil {
				s.log.logger.Error("storage did not restart", "error", err)
			}
		}
	}
}

// restart stops the server, calls whileStopped, repairs the files, and starts again. After an error the server stays
// stopped, and restartAfterFailures tries again.
func (s *Server) restart(whileStopped func() error) error {
	s.restarting.Lock()
	defer s.restarting.Unlock()
	if s.closed {
		return nil
	}
	s.shutdown()
	s.log.failure.Store(nil)
	err := whileStopped()
	if err == nil {
		err = s.files.checkAndRepair()
	}
	if err == nil {
		err = s.startWhole()
	}
	if err != nil {
		s.log.fail(err.Error())
	}
	return err
}

// storeUnsynced makes sure that all which the stopped server will read is on the disk. A single server syncs each
// record before it writes the next. A member does so only for its Raft logs, so any recent file may be affected.
func (s *Server) storeUnsynced() error {
	var since time.Time
	if began := s.log.outage.began.Load(); began != nil && s.files.member {
		since = began.Add(-syncDelay)
	}
	if err := rewriteUnsynced(filepath.Join(s.options.StoreDir, server.JetStreamStoreDir), since); err != nil {
		return fmt.Errorf("the disk does not store data: %w", err)
	}
	s.log.outage.end()
	return nil
}

// Failed says whether the server stores nothing because a write has failed.
func (s *Server) Failed() bool {
	return s.log.failure.Load() != nil || s.log.outage.began.Load() != nil
}

// ReadError returns the last error that the server has met in reading its files since that time, or nil.
func (s *Server) ReadError(since time.Time) error {
	last := s.log.unread.Load()
	if last == nil || last.at.Before(since) {
		return nil
	}
	return last.err
}

// Failures returns how often a failed write has stopped the server's storage.
func (s *Server) Failures() uint64 { return s.log.outage.count.Load() }

// probeDisk returns an error unless a file can be stored in dir, and found there.
func probeDisk(dir string) error {
	probe := filepath.Join(dir, "hyroute.probe")
	defer os.Remove(probe)
	file, err := os.OpenFile(probe, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(make([]byte, probeSize))
	if err := cmp.Or(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	_, err = os.Stat(probe)
	return err
}
