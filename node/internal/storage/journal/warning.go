package journal

import (
	"log/slog"
	"sync/atomic"
)

// A Warning tells the operator of a node without a journal, once, that clients expect persistence.
type Warning struct{ given uint32 }

// IfMissing logs the warning if j is nil. request describes what the client did. logger may be nil.
func (w *Warning) IfMissing(j *Journal, logger *slog.Logger, request string) {
	if j == nil && logger != nil && atomic.LoadUint32(&w.given) == 0 && atomic.SwapUint32(&w.given, 1) == 0 {
		logger.Warn(request+", but queues are kept in memory and do not survive a restart",
			"hint", "start the node without --memory")
	}
}
