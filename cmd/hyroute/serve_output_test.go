package main

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/ports"
)

func TestServeOutlivesTheReaderOfItsLog(t *testing.T) {
	metrics := ports.Reserve(t, 1)[0]
	ctx, stop := context.WithCancel(t.Context())
	log, problems := io.Pipe()
	var out testbed.Buffer
	code := make(chan int, 1)
	go func() {
		code <- run(ctx, []string{"serve", "--listen", "127.0.0.1:0", "--metrics", metrics}, nil, &out, problems)
	}()
	testbed.Eventually(t, "the node starts while nobody reads its log", func() bool {
		return strings.Contains(out.String(), "Metrics are at")
	})
	log.Close()
	testbed.Eventually(t, "the lost lines are counted", func() bool {
		response, err := http.Get("http://" + metrics + "/metrics")
		check(t, err)
		defer response.Body.Close()
		return regexp.MustCompile(`\nhyroute_log_lines_dropped_total [1-9]`).MatchReader(bufio.NewReader(response.Body))
	})
	stop()
	if got := <-code; got != 0 {
		t.Errorf("exit code %d", got)
	}
}

func TestServeEndsItsLogWithTheCauseOfTheExit(t *testing.T) {
	t.Chdir(t.TempDir())
	code, _, log := once("", "serve", "--config", "missing.yaml")
	lines := strings.Split(strings.TrimSpace(log), "\n")
	if code != exitFailed || len(lines) != 2 || !strings.HasPrefix(lines[1], "hyroute: ") {
		t.Errorf("want a warning about the page, and then the error; got %d %q", code, log)
	}
}
