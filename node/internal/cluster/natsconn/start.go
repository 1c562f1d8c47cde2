package natsconn

import (
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// startAttempts is how often NATS is started on a disk that shows no error to the node itself.
const startAttempts = 3

var errStreamsSkipped = errors.New("NATS has not opened all streams")

// startWhole starts the server with all its streams, or returns the cause. When a system call fails, NATS may skip a
// stream, which then looks lost, or stop with an error that omits the cause.
func (s *Server) startWhole() error {
	for attempt := 1; ; attempt++ {
		began := time.Now()
		err := s.start()
		if err == nil {
			err = s.checkStreams(began, attempt == startAttempts)
		}
		if err == nil || attempt == startAttempts {
			return err
		}
		if cause := probeDisk(s.options.StoreDir); cause != nil {
			return fmt.Errorf("%w: %w", err, cause)
		}
		s.log.logger.Warn("starting storage again", "cause", err)
		s.log.failure.Store(nil)
		if err := s.files.checkAndRepair(); err != nil {
			return err
		}
	}
}

// checkStreams stops a single server that has skipped a stream. A member gets such a stream's settings from its
// cluster. If the last attempt has met no error of the system either, the journal must judge what is missing.
func (s *Server) checkStreams(began time.Time, last bool) error {
	if s.files.member || s.files.disabled {
		return nil
	}
	stored, err := s.files.folder.CountStreams()
	if err == nil && s.openStreams() >= stored {
		return nil
	}
	if err == nil {
		err = s.ReadError(began)
	}
	if err == nil && last {
		return nil
	}
	s.shutdown()
	if err == nil {
		return errStreamsSkipped
	}
	return fmt.Errorf("%w: %w", errStreamsSkipped, err)
}

func (s *Server) openStreams() int {
	info, err := s.running.Load().Jsz(&server.JSzOptions{})
	if err != nil {
		return 0
	}
	return info.Streams
}
