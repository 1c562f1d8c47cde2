package server

import (
	"log/slog"
	"time"

	"github.com/hyroute/hyroute/internal/logbuffer"
)

// flushLimit is how long a start or a shutdown waits for a Logger that blocks.
const flushLimit = time.Second

// bufferLog returns a logger that never waits for out. The command's logger already has a buffer, which it shares with
// its other output to standard error.
func bufferLog(out *slog.Logger) *slog.Logger {
	if logbuffer.Of(out) != nil {
		return out
	}
	return new(logbuffer.Buffer).Logger(out)
}

// flushLog waits briefly for the lines that a logger from bufferLog has not written yet.
func flushLog(logger *slog.Logger) { logbuffer.Of(logger).Flush(flushLimit) }
