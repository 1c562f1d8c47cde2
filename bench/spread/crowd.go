//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/stubs"
)

// lateWork is the wait after a phase, for acknowledgements that are delayed and for repetitions.
const lateWork = 1200 * time.Millisecond

var errNoArrival = errors.New("a client has not subscribed in time")

// A crowd is the clients of one measurement, and the site that they use.
type crowd struct {
	ctx     context.Context // its cause is the first failure that no call could return
	fail    context.CancelCauseFunc
	subject subject
	site    *site
	network network

	mu       sync.Mutex
	runtimes []*host.Runtime
	tallies  []*tally
}

// withCrowd starts new servers, and ends them and their clients when measure returns.
func withCrowd(ctx context.Context, s subject, l layout, measure func(*crowd) error) error {
	c := &crowd{subject: s, site: &site{binary: s.binary}}
	c.ctx, c.fail = context.WithCancelCause(ctx)
	defer c.close()
	err := s.start(ctx, c.site, l)
	if err == nil {
		err = measure(c)
	}
	cause := context.Cause(c.ctx)
	if !errors.Is(err, cause) {
		err = errors.Join(cause, err)
	}
	if err != nil {
		return fmt.Errorf("%s on %d: %w", s.name, l.size, err)
	}
	return nil
}

// connect returns a Go client that the node has accepted.
func (c *crowd) connect(ctx context.Context, address string, dial stubs.DialFunc) (*host.Runtime, error) {
	options := host.Options{NoDirect: true, Domain: "localhost", Dial: dial}
	runtime, err := host.Connect(ctx, "ws://"+address+"/ws", options)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	c.runtimes = append(c.runtimes, runtime)
	c.mu.Unlock()
	return runtime, runtime.Ready(ctx)
}

// subscribe adds a client with one subscription.
func (c *crowd) subscribe(address, topic string, limit time.Duration) error {
	// A subscription ends with its context, so the limit must not outlast the arrival.
	ctx, cancel := context.WithCancelCause(c.ctx)
	timer := time.AfterFunc(limit, func() { cancel(errNoArrival) })
	t := new(tally)
	err := c.subject.subscribe(ctx, c, address, topic, t)
	timer.Stop()
	err = cmp.Or(context.Cause(ctx), err)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tallies = append(c.tallies, t)
	return nil
}

// await waits until every subscriber has the nth message or a later one. It returns how many were too late.
func (c *crowd) await(n int) int {
	end := time.Now().Add(*patience)
	behind := slices.Clone(c.tallies)
	for {
		behind = slices.DeleteFunc(behind, func(t *tally) bool { return t.highest() >= n })
		if len(behind) == 0 || c.ctx.Err() != nil || time.Now().After(end) {
			return len(behind)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// finish waits for all of so many messages in each topic, and returns what went wrong.
func (c *crowd) finish(published int) (total faults) {
	c.await(published)
	time.Sleep(lateWork)
	for _, t := range c.tallies {
		total.add(t.result(published))
	}
	return total
}

// close ends the clients before the servers, so that none dials a port that has become free.
func (c *crowd) close() {
	c.fail(nil)
	c.network.cut()
	var closing sync.WaitGroup
	for _, runtime := range c.runtimes {
		closing.Go(func() { runtime.Close() })
	}
	closing.Wait()
	c.site.close()
	c.runtimes = nil
	debug.FreeOSMemory()
}
