package icecheck

import "context"

type receiverKey struct{}

// WithReceiver returns a context for host.Connect. The runtime then calls receive with each list of servers from its
// node. receive must not block.
func WithReceiver(ctx context.Context, receive func([]Server)) context.Context {
	return context.WithValue(ctx, receiverKey{}, receive)
}

// Receiver returns the function that WithReceiver has set, or nil.
func Receiver(ctx context.Context) func([]Server) {
	receive, _ := ctx.Value(receiverKey{}).(func([]Server))
	return receive
}
