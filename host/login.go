package host

import (
	"context"

	"github.com/hyroute/hyroute/stubs"
)

// FreshTokenWanted reports whether Options.TokenFunc was called with ctx because the node forbade an operation. If so,
// TokenFunc should not return a cached token.
func FreshTokenWanted(ctx context.Context) bool { return stubs.FreshTokenWanted(ctx) }
