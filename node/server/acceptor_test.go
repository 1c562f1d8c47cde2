package server

import (
	"context"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// One client too many is turned away, and those who are there are not disturbed.
func TestAcceptorIsBounded(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	echo := func(c net.Conn) {
		defer c.Close()
		_, _ = io.Copy(c, c)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		accept(ctx, l, echo, 1, nil, slog.New(slog.DiscardHandler))
	}()
	t.Cleanup(func() {
		cancel()
		l.Close()
		<-ended
	})
	// ask says whether there is an answer.
	ask := func(c net.Conn) bool {
		t.Helper()
		check(t, c.SetDeadline(time.Now().Add(timeouts.Short)))
		_, _ = c.Write([]byte("x")) // that it failed shows below
		_, err := io.ReadFull(c, make([]byte, 1))
		return err == nil
	}
	dial := func() net.Conn {
		t.Helper()
		c, err := net.Dial("tcp", l.Addr().String())
		check(t, err)
		t.Cleanup(func() { c.Close() })
		return c
	}
	first := dial()
	if !ask(first) {
		t.Fatal("nobody serves")
	}
	if ask(dial()) {
		t.Error("a second one is served")
	}
	if !ask(first) {
		t.Error("the first one is not served any more")
	}
	first.Close()
	for late := time.Now().Add(timeouts.Short); !ask(dial()); {
		if time.Now().After(late) {
			t.Fatal("nobody is served after the first one left")
		}
	}
}
