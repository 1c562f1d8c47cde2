//go:build linux

package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/remote"
)

const (
	requestTimeout = 30 * time.Second
	connectAtOnce  = 16
	// settleTime lets delayed acknowledgements leave, so that they count for the turn that caused them.
	settleTime = 400 * time.Millisecond
)

var payload = strings.Repeat("x", 200)

// A meeting connects the clients, and has them make their first requests one Gap apart.
type meeting struct {
	Target  target
	Clients int
	Gap     time.Duration
	AtOnce  int // the most first requests in flight
}

// A load has each client make a request about once in each Period.
type load struct{ Length, Period time.Duration }

// A sequence has the first Clients clients take turns, with one request in flight and a Pause after each.
type sequence struct {
	Length, Pause time.Duration
	Clients       int
}

// An outcome is what the clients saw in a meeting or under a load.
type outcome struct {
	Answered    int
	Median, P99 time.Duration
	Failures    map[string]int // by cause
	Frames      int64
}

// A crowd is all clients of one subject.
type crowd struct {
	clients []client
	frames  frameCounter
	next    int // counts the requests of all sequences, so that each goes on where the last ended

	mu       sync.Mutex // guards the fields below
	delays   []time.Duration
	failures map[string]int
}

func (c *crowd) handle(ctx context.Context, call remote.Call) (any, error) {
	c.delays = nil
	c.failures = map[string]int{}
	c.frames.Store(0)
	switch call.Name {
	case "meet":
		return remote.With(call, func(m meeting) (any, error) { return c.meet(ctx, m) })
	case "ask":
		return remote.With(call, func(l load) (any, error) { return c.ask(ctx, l), nil })
	case "askInTurn":
		return remote.With(call, func(s sequence) (any, error) { return c.askInTurn(ctx, s), nil })
	}
	return nil, remote.ErrUnknownCall
}

func (c *crowd) meet(ctx context.Context, m meeting) (outcome, error) {
	c.clients = make([]client, m.Clients)
	errs := make([]error, m.Clients)
	slots := make(chan struct{}, connectAtOnce)
	c.inParallel(func(i int) {
		slots <- struct{}{}
		c.clients[i], errs[i] = connect(ctx, m.Target, &c.frames)
		<-slots
	})
	for _, err := range errs {
		if err != nil {
			return outcome{}, err
		}
	}
	inFlight := make(chan struct{}, m.AtOnce)
	c.inParallel(func(i int) {
		time.Sleep(time.Duration(i) * m.Gap)
		inFlight <- struct{}{}
		c.request(ctx, c.clients[i])
		<-inFlight
	})
	return c.finish(), nil
}

func (c *crowd) ask(ctx context.Context, l load) outcome {
	end := time.Now().Add(l.Length)
	c.inParallel(func(i int) {
		pause := rand.N(l.Period)
		for time.Until(end) > pause {
			time.Sleep(pause)
			c.request(ctx, c.clients[i])
			pause = l.Period*2/3 + rand.N(l.Period*2/3+1)
		}
	})
	return c.finish()
}

func (c *crowd) askInTurn(ctx context.Context, s sequence) outcome {
	for end := time.Now().Add(s.Length); time.Now().Before(end); c.next++ {
		c.request(ctx, c.clients[c.next%s.Clients])
		time.Sleep(s.Pause)
	}
	return c.finish()
}

// inParallel calls do with the index of each client, and waits for all calls.
func (c *crowd) inParallel(do func(i int)) {
	var all sync.WaitGroup
	for i := range c.clients {
		all.Go(func() { do(i) })
	}
	all.Wait()
}

// request makes one request, and records its delay or its failure.
func (c *crowd) request(ctx context.Context, ask client) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	began := time.Now()
	answer, err := ask(ctx, payload)
	delay := time.Since(began)
	c.mu.Lock()
	defer c.mu.Unlock()
	failure, hasCode := errors.AsType[*host.Error](err)
	switch {
	case hasCode:
		c.failures[string(failure.Code)]++
	case err != nil:
		c.failures[err.Error()]++
	case answer != payload:
		c.failures["a wrong answer"]++
	default:
		c.delays = append(c.delays, delay)
	}
}

func (c *crowd) finish() outcome {
	time.Sleep(settleTime)
	o := outcome{Answered: len(c.delays), Failures: c.failures, Frames: c.frames.Load()}
	if o.Answered > 0 {
		slices.Sort(c.delays)
		o.Median = c.delays[o.Answered/2]
		o.P99 = c.delays[o.Answered*99/100]
	}
	return o
}
