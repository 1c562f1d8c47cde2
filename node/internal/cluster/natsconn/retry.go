package natsconn

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// ErrTryAgain makes Retry repeat a call that lost a race.
var ErrTryAgain = errors.New("another node wrote at the same time")

// Retry repeats an idempotent call while JetStream has no leader or too few members, until ctx ends. It returns the
// call's last error.
func Retry(ctx context.Context, call func(context.Context) error) error {
	// A request that meets an election is never answered, so the first attempts are short.
	for limit := attemptTimeout / 8; ; limit = min(limit*3/2, attemptTimeout) {
		attempt, cancel := context.WithTimeout(ctx, limit)
		err := call(attempt)
		cancel()
		if !Temporary(err) {
			return err
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return err
		}
	}
}

// Temporary reports whether an error may go away after an election or a reconnection.
func Temporary(err error) bool {
	if api, ok := errors.AsType[*jetstream.APIError](err); ok {
		switch server.ErrorIdentifier(api.ErrorCode) {
		case server.JSClusterNotAvailErr, server.JSClusterNoPeersErrF, server.JSClusterNotLeaderErr,
			server.JSClusterNotAssignedErr, server.JSStreamOfflineErr, server.JSStreamWrongLastSequenceConstantErr:
			return true
		}
	}
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrTimeout) ||
		errors.Is(err, nats.ErrNoResponders) || errors.Is(err, jetstream.ErrNoStreamResponse) ||
		errors.Is(err, nats.ErrDisconnected) || errors.Is(err, nats.ErrReconnectBufExceeded) ||
		errors.Is(err, ErrTryAgain)
}
