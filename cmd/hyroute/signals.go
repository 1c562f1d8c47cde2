package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// untilStopped runs a command that returns nil when ctx ends. It turns that into errInterrupted after Ctrl-C, and after
// any signal if the command is unfinished. Otherwise SIGTERM is a success, because it is how a service is stopped.
func untilStopped(ctx context.Context, run func(context.Context) error, unfinished func() bool) error {
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	err := run(ctx)
	signal.Stop(interrupts)
	if err == nil && (len(interrupts) > 0 || ctx.Err() != nil && unfinished()) {
		return errInterrupted
	}
	return err
}

// catchBrokenPipe makes a write to a closed standard output fail with EPIPE, until restore is called. By default it
// ends the process, which then cannot leave the node.
func catchBrokenPipe() (restore func()) {
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGPIPE)
	return func() { signal.Stop(caught) }
}
