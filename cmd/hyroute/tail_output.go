package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/terminal"
)

// A tailOutput prints the lines of tail. It stops the command when --count is reached, or the output fails.
type tailOutput struct {
	command *cobra.Command
	out     io.Writer
	asJSON  bool
	count   uint64
	stop    context.CancelCauseFunc

	timeLayout string

	mu      sync.Mutex
	printed uint64 // messages and entries
}

// begin says that everything from now on will be printed.
func (o *tailOutput) begin(t *target) {
	if o.asJSON {
		o.print(tailLine{Event: "following"})
	} else {
		o.command.PrintErrln("Following", terminal.Line(t.String()))
	}
}

func (o *tailOutput) missed(line tailLine, text string) {
	o.warn("%s", text)
	if o.asJSON {
		line.Event = "missed"
		o.print(line)
	}
}

func (o *tailOutput) warn(format string, arguments ...any) { warn(o.command, format, arguments...) }

func (o *tailOutput) print(line tailLine) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.countReached() {
		return
	}
	if line.Event == "message" || line.Event == "entry" {
		o.printed++
	}
	err := o.write(line)
	if err != nil || o.countReached() {
		o.stop(err)
	}
}

func (o *tailOutput) countReached() bool { return o.count > 0 && o.printed == o.count }

func (o *tailOutput) countUnmet() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.printed < o.count
}

func (o *tailOutput) write(line tailLine) error {
	if line.Time.IsZero() {
		line.Time = time.Now()
	}
	line.Time = line.Time.UTC().Truncate(time.Millisecond)
	if o.asJSON {
		return printJSONLines(o.out, []tailLine{line})
	}
	_, err := fmt.Fprintln(o.out, line.text(o.timeLayout))
	return err
}

// An interruptibleWriter stops waiting when its context ends, so that a pager which reads nothing cannot keep the
// command from exiting.
type interruptibleWriter struct {
	ctx context.Context
	to  io.Writer
}

func (w interruptibleWriter) Write(text []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	text = bytes.Clone(text) // the write may outlast this call
	written := make(chan error, 1)
	go func() {
		_, err := w.to.Write(text)
		written <- err
	}()
	select {
	case err := <-written:
		if err != nil {
			return 0, err
		}
		return len(text), nil
	case <-w.ctx.Done():
		return 0, w.ctx.Err()
	}
}
