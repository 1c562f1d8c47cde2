package host

import "github.com/hyroute/hyroute/host/internal/queues"

// Permanent marks a handler's error as one that no further attempt can mend. The message then becomes a dead letter at
// once. Permanent(nil) is nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return queues.PermanentError{Err: err}
}
