// Package process runs a node, or another server, as a child process of a test or a benchmark.
package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// ErrExited is wrapped by the error of a wait that the server's end cut short.
var ErrExited = errors.New("the process has exited")

// A Process is a server. It can be started again after it has ended, also with other fields.
type Process struct {
	Args    []string          // the program and its arguments
	Dir     string            // if empty, a temporary directory that Close removes
	Env     []string          // added to the environment; $DIR stands for Dir
	Files   map[string]string // written to Dir before each start
	Ports   []string          // the addresses that Start waits for
	Log     io.Writer         // takes standard error; if nil, that goes to Output
	Timeout time.Duration     // of each wait; timeouts.Long if zero

	temporary bool
	output    *os.File // not a pipe, so that a benchmark spends no time on reading it
	command   *exec.Cmd
	exited    chan struct{}
}

// Start runs the server and waits until it listens.
func (p *Process) Start() error {
	err := p.Launch(context.Background())
	if err == nil {
		err = p.AwaitPorts(context.Background())
	}
	if err != nil {
		p.Close()
	}
	return err
}

// Launch runs the server without waiting for it. It is killed when ctx ends.
func (p *Process) Launch(ctx context.Context) (err error) {
	if p.Dir == "" {
		if p.Dir, err = os.MkdirTemp("", "hyroute-server-"); err != nil {
			return err
		}
		p.temporary = true
	}
	for name, text := range p.Files {
		if err := os.WriteFile(filepath.Join(p.Dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	if p.output, err = os.CreateTemp("", "hyroute-output-"); err != nil {
		return err
	}
	os.Remove(p.output.Name()) // it stays readable while it is open
	c := exec.CommandContext(ctx, p.Args[0], p.Args[1:]...)
	c.Dir, c.Stdout, c.Stderr = p.Dir, p.output, cmp.Or(p.Log, io.Writer(p.output))
	// A node stores only where its test says. Unlike the flag, the variable yields to --data, and releases ignore it.
	c.Env = append(c.Environ(), "HYROUTE_MEMORY=true")
	for _, variable := range p.Env {
		c.Env = append(c.Env, strings.ReplaceAll(variable, "$DIR", p.Dir))
	}
	started, exited := make(chan error), make(chan struct{})
	go func() {
		defer close(exited)
		runtime.LockOSThread() // Linux ends the child with the thread that started it
		killGroup := ownGroup(c)
		err := c.Start()
		if started <- err; err == nil {
			_ = c.Wait() // Stop reads ProcessState
			killGroup()
		}
	}()
	if err = <-started; err == nil {
		p.command, p.exited = c, exited
	}
	return err
}

// Await polls until a condition is met. It fails if the server exits first.
func (p *Process) Await(ctx context.Context, what string, met func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(p.Timeout, timeouts.Long))
	defer cancel()
	for !met() {
		var cause error
		select {
		case <-time.After(20 * time.Millisecond):
			continue
		case <-p.exited:
			cause = fmt.Errorf("%w: %v", ErrExited, p.command.ProcessState)
		case <-ctx.Done():
			cause = ctx.Err()
		}
		return fmt.Errorf("%s: waiting for %s: %w\n%s", p.command, what, cause, p.Output())
	}
	return nil
}

// AwaitPorts waits until all of Ports accept connections.
func (p *Process) AwaitPorts(ctx context.Context) error {
	left := p.Ports
	return p.Await(ctx, fmt.Sprint("connections to ", p.Ports), func() bool {
		for ; len(left) > 0; left = left[1:] {
			conn, err := net.DialTimeout("tcp", left[0], timeouts.Scale(time.Second))
			if err != nil {
				return false
			}
			conn.Close()
		}
		return true
	})
}

// Output returns what the server has written since its last start.
func (p *Process) Output() string {
	text, _ := io.ReadAll(io.NewSectionReader(p.output, 0, math.MaxInt64))
	return string(text)
}

// PID returns the process ID, or 0 before the start and after Stop or Kill.
func (p *Process) PID() int {
	if p.command == nil {
		return 0
	}
	return p.command.Process.Pid
}

// Signal sends a signal to the running server.
func (p *Process) Signal(signal os.Signal) error { return p.command.Process.Signal(signal) }

// Stop sends a signal, and kills the server if it still runs after the limit. It fails unless the exit status is 0.
// Stopping a stopped server does nothing.
func (p *Process) Stop(signal os.Signal, limit time.Duration) error {
	c := p.command
	if c == nil {
		return nil
	}
	if p.command = nil; c.Process.Signal(signal) != nil {
		limit = 0 // it has exited, or this is Windows
	}
	defer time.AfterFunc(limit, func() { c.Process.Kill() }).Stop()
	if <-p.exited; !c.ProcessState.Success() {
		return fmt.Errorf("%s: %v", c, c.ProcessState)
	}
	return nil
}

// Kill ends the server as a crash would.
func (p *Process) Kill() { _ = p.Stop(os.Kill, 0) }

// Close kills the server and removes its temporary directory.
func (p *Process) Close() {
	if p.Kill(); p.temporary {
		os.RemoveAll(p.Dir)
		p.Dir, p.temporary = "", false
	}
}
