package workers

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/sleep"
)

const (
	firstRetry = 50 * time.Millisecond
	maxRetry   = 5 * time.Second
	retryFor   = 15 * time.Second // how long dialling continues after an object was last needed

	// A listening object is dialled for much longer. Each pause is a part of its outage so far.
	listenerRetryFor = 7 * 24 * time.Hour
	maxListenerRetry = 15 * time.Minute
	pausesPerOutage  = 4
	// An object closes its socket when onStart fails, so one that closes it later than this had been working.
	slowestStart = 2 * time.Minute

	closeByObject websocket.StatusCode = 4000 // the node confirms that the runtime has closed
	closeReplaced websocket.StatusCode = 4001 // the object has a newer socket, from another node
)

// An object is a Durable Object that is connected or being dialled.
type object struct {
	pool      *pool
	name      string
	stop      context.CancelFunc
	activity  activity
	wanted    activity // the last wake
	woken     signal
	listening atomic.Bool // changed under pool.mu
}

// maintain connects the object, and reconnects it with exponential backoff for as long as it is needed.
func (o *object) maintain(ctx context.Context) {
	pause := firstRetry
	outageStart := time.Now()
	var busy time.Time
	for ctx.Err() == nil {
		link, err := o.connect(ctx)
		if err == nil {
			start := time.Now()
			err = link.run(ctx)
			o.pool.logger.Debug("object disconnected", "name", o.name, "cause", err)
			// An object that was disconnected during traffic may have stored messages to send. A handshake alone does
			// not count as traffic, or an object that always fails would be dialled forever.
			last := time.Now().Add(-o.activity.idle())
			closed := websocket.CloseStatus(err) == closeByObject // as after each failure of its onStart
			if !closed && last.Sub(start) > 5*firstRetry {
				pause = firstRetry
				busy = last
			}
			if connected := time.Since(start); connected > slowestStart || !closed && connected > retryFor {
				pause = firstRetry
				outageStart = time.Now()
			}
		} else if ctx.Err() == nil && !errors.Is(err, errNotListening) {
			o.pool.warn(o.name, err)
		}
		// The node that has taken an object lists it. A listing here too would make the two take it from each other.
		replaced := websocket.CloseStatus(err) == closeReplaced
		if replaced || errors.Is(err, errNotListening) || time.Since(outageStart) > listenerRetryFor {
			o.pool.setListening(o, false)
			busy = time.Time{} // a further dial would create a destroyed object anew
		}
		o.pool.dropUnless(o, func() bool { return o.isNeeded(err, busy) })
		sleep.For(ctx, jitter(pause))
		if pause == maxRetry && !o.isWanted() {
			o.sleepUnlessWoken(ctx, min(time.Since(outageStart)/pausesPerOutage, maxListenerRetry))
		}
		pause = min(2*pause, maxRetry)
		if !o.isWanted() && !o.pool.node.Dials(o.name) { // a dial would take the socket from another node
			o.pool.dropUnless(o, func() bool { return o.isWanted() || !o.listening.Load() })
		}
	}
}

// isNeeded reports whether to dial again after this failure.
func (o *object) isNeeded(cause error, busy time.Time) bool {
	switch code := websocket.CloseStatus(cause); {
	case code == closeReplaced:
		return false
	case o.listening.Load():
		return true
	default:
		return code != closeByObject && (o.isWanted() || time.Since(busy) <= retryFor)
	}
}

func (o *object) isWanted() bool { return o.wanted.idle() <= retryFor }

func (o *object) sleepUnlessWoken(ctx context.Context, pause time.Duration) {
	select {
	case <-time.After(jitter(pause)):
	case <-o.woken:
	case <-ctx.Done():
	}
}

func jitter(pause time.Duration) time.Duration { return pause/2 + rand.N(pause/2+1) }

func (o *object) connect(ctx context.Context) (*proxy, error) {
	p := o.pool
	release, err := p.limits.acquire(ctx, o)
	if err != nil {
		return nil, err
	}
	defer release()
	terms := dialTerms{durable: p.listeners.durable(), onlyListener: o.listening.Load() && !o.isWanted()}
	worker, listening, err := dialWorker(ctx, &p.config, p.domain, o.name, terms)
	if err != nil {
		return nil, err
	}
	p.setListening(o, listening)
	node, err := dialNode(ctx, p.node, o.name)
	if err != nil {
		worker.CloseNow()
		return nil, err
	}
	return &proxy{worker: worker, node: node, object: o}, nil
}
