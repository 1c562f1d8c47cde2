// Package apidriver exposes the public Go API to tests, as the commands of package control; driver.mjs does the same
// for JavaScript. Both use only what the latest release has, so that the same tests can run against it.
package apidriver

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/control"
	"github.com/hyroute/hyroute/internal/testbed/remote"
)

var uncollected atomic.Int64 // runtimes that the garbage collector has not freed

// Handler runs the call "command", which must be posted so that commands keep their order.
func Handler(emit func(event any)) remote.Handler {
	clients := map[string]*client{}
	run := func(command control.Command) (any, error) {
		c := clients[command.Runtime]
		if c == nil {
			c = &client{handle: command.Runtime, output: emit}
			clients[command.Runtime] = c
		}
		if command.Op == "close" {
			delete(clients, command.Runtime)
		}
		switch {
		case c.features.take(c, command):
		case command.Op == "call":
			go c.start(command.Call)() // start runs here, so sends keep the order of their commands
		default:
			go c.answer(command, c.execute)
		}
		return nil, nil
	}
	return func(_ context.Context, call remote.Call) (any, error) {
		if call.Name != "command" {
			return nil, remote.ErrUnknownCall
		}
		return remote.With(call, run)
	}
}

func withError(event control.Event, err error) control.Event {
	if err != nil {
		event.Outcome, event.Error = "rejected", err.Error()
	}
	if failure, ok := errors.AsType[*host.Error](err); ok {
		event.Code, event.Maybe = string(failure.Code), failure.Maybe
	}
	return event
}

// tokenFaults records whether any runtime was to start with a failing token function, and whether such a call was made.
var tokenFaults struct{ planned, struck atomic.Bool }

// leaks waits for closed runtimes and their goroutines to go, and reports those that stay. It ends a test, so it also
// reports token faults that never struck.
func leaks() error {
	if tokenFaults.planned.Load() && !tokenFaults.struck.Load() {
		return errors.New("no token function that was to fail was called")
	}
	var stacks strings.Builder
	for range 150 {
		runtime.GC()
		if uncollected.Load() == 0 && runtime.NumGoroutine() <= 2 { // main and this one
			return nil
		}
		time.Sleep(20 * time.Millisecond)
	}
	pprof.Lookup("goroutine").WriteTo(&stacks, 1)
	return fmt.Errorf("%d runtimes are not freed; %s", uncollected.Load(), &stacks)
}
