package server

import (
	"io"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hyroute/hyroute/node/auth"
)

// The authenticator calls its observer with locks held. If a call waited, the bubble would deadlock.
func TestObserverDoesNotWaitForTheLogger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, out := io.Pipe()
		o := newObserver(prometheus.NewRegistry(), slog.New(slog.NewTextHandler(out, nil)))
		o.LoginEnded(auth.Client{User: "ann"}, auth.ErrExpired)
		o.LimitReached(auth.Client{User: "bob"}, &auth.LimitError{Limit: "limits.connections"})
		go func() {
			o.flush()
			out.Close()
		}()
		log := string(must(io.ReadAll(in)))
		contains(t, log, "user=ann")
		contains(t, log, "user=bob")
	})
}
