package remote

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// ErrEnded is wrapped by the error of a call that the client's end cut short.
var ErrEnded = errors.New("the client has ended")

// A Controller is the test's side of the protocol.
type Controller struct {
	Ended chan struct{} // closed when the client's output ends

	lastID  atomic.Int64
	waiting sync.Map // ID to chan answer
	mu      sync.Mutex
	out     *json.Encoder
}

// NewController passes events to onEvent, in order, and lines that are not of the protocol to log.
func NewController(out io.Writer, in io.Reader, onEvent func([]byte), log io.Writer) *Controller {
	c := &Controller{Ended: make(chan struct{}), out: json.NewEncoder(out)}
	go func() {
		defer close(c.Ended)
		for lines := bufio.NewReaderSize(in, 1<<20); ; {
			var a answer[json.RawMessage]
			if line, err := lines.ReadBytes('\n'); err != nil {
				return
			} else if json.Unmarshal(line, &a) != nil {
				fmt.Fprintf(log, "not a line of the protocol: %s", line)
			} else if a.Event != nil {
				onEvent(a.Event)
			} else if back, ok := c.waiting.LoadAndDelete(a.ID); ok {
				back.(chan answer[json.RawMessage]) <- a
			}
		}
	}()
	return c
}

func (c *Controller) write(id int, name string, arguments []any) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.out.Encode(map[string]any{"id": id, "call": name, "arguments": append([]any{}, arguments...)})
}

// Post makes a call that has no answer.
func (c *Controller) Post(name string, arguments ...any) error { return c.write(0, name, arguments) }

// Call waits for the answer, and decodes it into result unless that is nil.
func (c *Controller) Call(ctx context.Context, name string, result any, arguments ...any) error {
	id, back := int(c.lastID.Add(1)), make(chan answer[json.RawMessage], 1)
	c.waiting.Store(id, back)
	if err := c.write(id, name, arguments); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	var a answer[json.RawMessage]
	select {
	case a = <-back:
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", name, ctx.Err())
	case <-c.Ended:
		if len(back) == 0 {
			return fmt.Errorf("%s: %w", name, ErrEnded)
		}
		a = <-back
	}
	if a.Error != "" {
		return fmt.Errorf("%s: %s", name, a.Error)
	} else if result == nil {
		return nil
	}
	return json.Unmarshal(a.Result, result)
}

// A Process is a client that is controlled through its standard input and output.
type Process struct {
	*Controller
	command *exec.Cmd
	in      io.Closer
}

// Start runs a client. Its standard error goes to log.
func Start(command *exec.Cmd, onEvent func([]byte), log io.Writer) (*Process, error) {
	command.Stderr = log
	command.WaitDelay = timeouts.Short
	in, inErr := command.StdinPipe()
	out, outErr := command.StdoutPipe()
	if err := errors.Join(inErr, outErr, command.Start()); err != nil {
		return nil, fmt.Errorf("start %s: %w", command, err)
	}
	return &Process{NewController(in, out, onEvent, log), command, in}, nil
}

// PID returns the process ID.
func (p *Process) PID() int { return p.command.Process.Pid }

// Stop ends the input. It fails unless the client then exits cleanly within timeouts.Short.
func (p *Process) Stop() error {
	defer time.AfterFunc(timeouts.Short, func() {
		fmt.Fprintln(p.command.Stderr, "killed: it did not end when its input did")
		p.command.Process.Kill()
	}).Stop()
	return errors.Join(p.in.Close(), p.command.Wait())
}

// Kill ends the client as a crash would, and returns after its last event.
func (p *Process) Kill() {
	p.command.Process.Kill() // fails only if it has ended
	<-p.Ended
	p.command.Wait()
}
