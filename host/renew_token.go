package host

import (
	"context"
	"errors"
	"time"

	"github.com/hyroute/hyroute/stubs"
)

// RenewToken calls Options.TokenFunc now, and returns when the node has accepted the token. Its rights and info are
// then in force, and rooms and consumers stay open as far as the rights allow. After an error the old token stays in
// force. Without a connection the error is NoMessageNode; the next connection gets a new token anyway.
func (r *Runtime) RenewToken(ctx context.Context) error {
	if r.options.TokenFunc == nil {
		return badOption("RenewToken needs Options.TokenFunc")
	}
	if err := r.Ready(ctx); err != nil {
		return err
	}
	err := stubs.ErrNoLogin
	if node := r.nodes.get(r.Domain(), ""); node != nil {
		err = node.RenewToken(ctx, time.Now())
	}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return r.waitError(ctx)
	case errors.Is(err, stubs.ErrUnauthorized):
		return &Error{Code: Unauthorized, Err: err}
	}
	return &Error{Code: NoMessageNode, Err: err}
}
