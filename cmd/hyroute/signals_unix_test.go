//go:build unix

package main

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

const commandVariable = "HYROUTE_TEST_COMMAND"

// The test binary runs as the command if commandVariable is set, because signals concern a whole process.
func init() {
	if line := os.Getenv(commandVariable); line != "" {
		os.Args = append(os.Args[:1], strings.Fields(line)...)
		main()
	}
}

// startProcess runs a command line in a process of its own, and waits for the first line of its output.
func startProcess(ctx context.Context, t *testing.T, line string) (*exec.Cmd, io.Closer) {
	process := exec.CommandContext(ctx, os.Args[0])
	process.Env = append(os.Environ(), commandVariable+"="+line)
	out, err := process.StdoutPipe()
	check(t, err)
	check(t, process.Start())
	_, err = bufio.NewReader(out).ReadString('\n')
	check(t, err)
	return process, out
}

func TestExitCodesAfterSignals(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), timeouts.Long)
	defer cancel()
	node, _ := serve(t)
	for _, command := range []string{"tail news", "listen"} {
		for _, c := range []struct {
			flag   string
			signal syscall.Signal
			want   int
		}{
			{"", syscall.SIGINT, exitInterrupted}, {"", syscall.SIGTERM, 0}, {"--count=1", syscall.SIGTERM, exitInterrupted},
		} {
			process, _ := startProcess(ctx, t, command+" --json --relay-only --node "+node+" "+c.flag)
			check(t, process.Process.Signal(c.signal))
			if err := process.Wait(); process.ProcessState.ExitCode() != c.want {
				t.Errorf("%s %s after %v: %v", command, c.flag, c.signal, err)
			}
		}
	}
}

func TestTailLeavesWhenItsOutputIsClosed(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), timeouts.Long)
	defer cancel()
	node, _ := serve(t)
	room, err := join(ctx, t, node, host.Options{}).Join(ctx, "a", host.JoinOptions{})
	check(t, err)
	process, out := startProcess(ctx, t, "tail --json --room=a --relay-only --node "+node)
	check(t, out.Close())
	for e := range room.Events(ctx) {
		switch e := e.(type) {
		case *host.MemberJoined:
			check(t, room.Broadcast(ctx, "one line too many"))
		case *host.MemberLeft:
			if err := process.Wait(); err != nil || e.Reason != "left" {
				t.Error(err, e.Reason)
			}
			return
		}
	}
	t.Error("tail has not left")
}
