package main

import (
	"io"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/logbuffer"
)

// These limit the wait for a stalled reader of the output.
const (
	startFlushLimit = time.Second
	exitFlushLimit  = 5 * time.Second
)

// bufferOutput keeps a stalled or closed reader of the standard output or error from blocking or ending the process.
// It returns the buffer of standard error, which the log shares so that all lines keep their order.
func bufferOutput(root *cobra.Command) *logbuffer.Buffer {
	signal.Ignore(syscall.SIGPIPE) // otherwise Go exits when a write to either fails with EPIPE
	log := &logbuffer.Writer{Out: root.ErrOrStderr()}
	root.SetErr(log)
	root.SetOut(&logbuffer.Writer{Out: root.OutOrStdout()})
	return &log.Buffer
}

// flushOutput waits for the lines that bufferOutput holds back, if it is in use.
func flushOutput(c *cobra.Command, limit time.Duration) {
	deadline := time.Now().Add(limit)
	for _, w := range []io.Writer{c.OutOrStdout(), c.ErrOrStderr()} {
		if buffered, ok := w.(*logbuffer.Writer); ok {
			buffered.Flush(time.Until(deadline))
		}
	}
}
