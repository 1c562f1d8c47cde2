// Package nats is a NATS server with a WebSocket listener, embedded.
package nats

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// Serve listens at two ports of localhost until ctx ends. -1 picks any free port.
func Serve(ctx context.Context, tcp, webSocket int) error {
	s, err := server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: tcp, NoSigs: true, NoLog: true,
		Websocket: server.WebsocketOpts{Host: "127.0.0.1", Port: webSocket, NoTLS: true},
	})
	if err != nil {
		return err
	}
	go s.Start()
	if !s.ReadyForConnections(10 * time.Second) {
		return errors.New("nats: not ready within 10 s")
	}
	<-ctx.Done()
	s.Shutdown()
	s.WaitForShutdown()
	return nil
}
