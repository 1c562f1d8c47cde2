package natsconn

import (
	"context"
	"os"
	"path/filepath"
	"time"
)

const (
	recoveryInterval = 2 * time.Second
	probeSize        = 1 << 20
)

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
		written := writable(s.options.StoreDir)
		if written {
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
		err = s.files.repair(s.files.checkStopped())
	}
	if err == nil {
		err = s.start()
	}
	if err != nil {
		s.log.fail(err.Error())
	}
	return err
}

// Failed says whether the server stores nothing because a write has failed.
func (s *Server) Failed() bool { return s.log.failure.Load() != nil }

func writable(dir string) bool {
	probe := filepath.Join(dir, "hyroute.probe")
	defer os.Remove(probe)
	return os.WriteFile(probe, make([]byte, probeSize), 0o600) == nil
}
