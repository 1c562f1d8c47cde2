//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/testbed/lan"
	"github.com/hyroute/hyroute/internal/testbed/remote"
)

// object is a peer that is a Durable Object in an edge runtime of its own, called over a WebSocket.
type object struct {
	calls
	*workerd
	told *news
}

// startObject starts workerd with the built package web, and wakes its object.
func startObject(ctx, alive context.Context, s settings, at *lan.End, told *news) (*object, error) {
	w, err := startWorkerd(ctx, alive, s, at, "end")
	if err != nil {
		return nil, err
	}
	o := &object{workerd: w, told: told}
	return o, o.wake(ctx)
}

// wake has the object begin a life, if it has none.
func (o *object) wake(ctx context.Context) error {
	socket, _, err := websocket.Dial(ctx, "ws://"+o.address(), &websocket.DialOptions{HTTPClient: http.DefaultClient})
	if err != nil {
		return fmt.Errorf("wake the object: %w", err)
	}
	conn := websocket.NetConn(context.Background(), socket, websocket.MessageText)
	socket.SetReadLimit(-1)
	o.Controller = remote.NewController(conn, conn, o.told.tell, &o.output)
	return nil
}

// evict ends its life as its host would: it is not told, and keeps nothing but what it stored. Then it wakes again.
func (o *object) evict(ctx context.Context) error {
	if err := o.call(ctx, "evict", nil); !errors.Is(err, remote.ErrEnded) {
		return fmt.Errorf("the object was to be evicted, and says: %v", err)
	}
	return o.wake(ctx)
}
