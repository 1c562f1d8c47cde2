package host

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hyroute/hyroute/host/internal/store"
)

// cannotOpen explains a failure of store.Open.
func cannotOpen(dir string, err error) error {
	var damage *store.DamageError
	switch {
	case errors.Is(err, store.ErrInUse):
		err = fmt.Errorf("%w. One runtime at a time can use a store: stop the other one, or use another directory", err)
	case errors.As(err, &damage):
		err = fmt.Errorf("%w. %s", err, resetAdvice(dir))
	}
	return &Error{Code: NotStored, Err: err}
}

// cannotRestore explains a state file that is intact but that this build does not understand.
func cannotRestore(dir string, err error) error {
	return &Error{Code: NotStored, Err: fmt.Errorf("%s: %w. Open it with the version that wrote it; "+
		"after a clean stop, any later version can read it. %s", dir, err, resetAdvice(dir))}
}

// resetAdvice returns the text that tells the user how to start with an empty store. It advises moving only the state
// file, because removing the directory would lose the key, and with it the address.
func resetAdvice(dir string) string {
	return fmt.Sprintf("To start without the pending messages, move only the file %s away. "+
		"Keep the key (%s): it is this program's identity", filepath.Join(dir, "state"), keyFile)
}
