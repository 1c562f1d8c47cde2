package server

import (
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/auth"
)

// A stalledLog takes no line until resume is closed.
type stalledLog struct {
	resume chan struct{}
	out    io.Writer
}

func (l stalledLog) Write(line []byte) (int, error) {
	<-l.resume
	return l.out.Write(line)
}

func TestNodeDoesNotWaitForItsLogger(t *testing.T) {
	t.Parallel()
	var written testbed.Buffer
	log := stalledLog{resume: make(chan struct{}), out: &written}
	n := start(t, withTokens, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(log, nil)) })
	for range 3 {
		n.Services().Logger.Warn(strings.Repeat("x", 600_000))
	}
	n.observer.LoginEnded(auth.Client{User: "ann"}, auth.ErrExpired) // the authenticator calls this with locks held
	contains(t, n.get(HTTP, "/readyz"), "200 OK")
	metrics := n.get(Metrics, "/metrics")
	contains(t, metrics, "\nhyroute_log_lines_dropped_total ")
	if strings.Contains(metrics, "\nhyroute_log_lines_dropped_total 0\n") {
		t.Error("the dropped lines were not counted")
	}
	close(log.resume)
	n.Close()
	for _, want := range []string{"user=ann", "shutting down"} {
		if !strings.Contains(written.String(), want) {
			t.Errorf("Close returned before the log had %q", want)
		}
	}
}
