package host

import (
	"log"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// logLines receives what the standard logger writes.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "/awaited") { // other tests log too
		l <- string(line)
	}
	return len(line), nil
}

func TestWaitingForANameIsReportedOnce(t *testing.T) {
	lines := make(logLines, 100)
	log.SetOutput(lines)
	defer log.SetOutput(os.Stderr)
	synctest.Test(t, func(t *testing.T) {
		n, ctx := startMemoryNode(t), testContext(t)
		n.ready(t, Options{Name: "awaited"})
		n.connect(t, Options{Name: "awaited"})
		for e := range n.connect(t, Options{Name: "awaited"}).Events(ctx) {
			if problem, ok := e.(Problem); ok && strings.HasPrefix(problem.Text, "waiting for the name ") {
				break
			}
		}
		check(t, ctx.Err())
		time.Sleep(10 * time.Second)
	})
	if len(lines) != 1 {
		t.Fatalf("got %d lines, want one from the runtime whose events nobody reads", len(lines))
	}
	if line := <-lines; !strings.Contains(line, "in use by another runtime") {
		t.Errorf("the line %q does not say why", line)
	}
}
