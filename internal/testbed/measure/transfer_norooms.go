//go:build norooms

package measure

import (
	"context"

	"github.com/hyroute/hyroute/internal/testbed/remote"
)

// transfer has no calls in a build for 0.1.0, which lacks streams.
type transfer struct{}

func (transfer) call(context.Context, *End, remote.Call) (any, error) {
	return nil, remote.ErrUnknownCall
}
