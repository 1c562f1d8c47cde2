package workers

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/sleep"
)

const (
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
	listening atomic.Bool // it has one of the listeners' places; changed under pool.mu
	listens   bool        // it has said so, and may lack a place; guarded by pool.mu
}

// maintain connects the object, and reconnects it with exponential backoff for as long as it is needed.
func (o *object) maintain(ctx context.Context) {
	defer o.pool.outages.end(o)
	retries := newBackoff()
	for ctx.Err() == nil {
		o.reviewOutage()
		err := o.serve(ctx, retries)
		// The node that has taken an object lists it. A listing here too would make the two take it from each other.
		replaced := websocket.CloseStatus(err) == closeReplaced
		if replaced || errors.Is(err, errNotListening) || retries.outage() > listenerRetryFor {
			o.pool.setListening(o, false)
			retries.forgetTraffic() // a further dial would create a destroyed object anew
		}
		o.pool.dropUnless(o, func() bool { return o.isNeeded(err, retries) })
		o.reviewOutage()
		pause, ifUnwanted := retries.next()
		sleep.For(ctx, pause)
		if ifUnwanted > 0 && !o.isWanted() {
			o.sleepUnlessWoken(ctx, ifUnwanted)
		}
		if !o.isWanted() && !o.pool.node.Dials(o.name) { // a dial would take the socket from another node
			o.pool.dropUnless(o, func() bool { return o.isWanted() || !o.listening.Load() })
		}
	}
}

// reviewOutage excuses an object that is not connected, if it listens.
func (o *object) reviewOutage() {
	listed := o.pool.listeners.has(o.name) && !o.pool.listeners.isRemoved(o.name)
	if o.listening.Load() || listed {
		o.pool.outages.begin(o)
	}
}

// serve dials the object once, and returns why that failed or why the connection has ended.
func (o *object) serve(ctx context.Context, retries *backoff) error {
	link, err := o.connect(ctx)
	if err != nil {
		if ctx.Err() == nil && !errors.Is(err, errNotListening) {
			o.pool.warn(o.name, err)
		}
		if !errors.Is(err, errNoTurn) && !errors.Is(err, errNoAnswer) {
			o.pool.outages.failed(o)
		}
		return err
	}
	start := time.Now()
	err = link.run(ctx)
	o.pool.logger.Debug("object disconnected", "name", o.name, "cause", err)
	lastTraffic := time.Now().Add(-o.activity.idle())
	worked := retries.disconnected(start, lastTraffic, websocket.CloseStatus(err) == closeByObject)
	if worked {
		o.pool.outages.end(o)
	} else {
		o.pool.outages.failed(o)
	}
	return err
}

// isNeeded reports whether to dial again after this failure.
func (o *object) isNeeded(cause error, retries *backoff) bool {
	switch code := websocket.CloseStatus(cause); {
	case code == closeReplaced:
		return false
	case o.listening.Load():
		return true
	default:
		return code != closeByObject && (o.isWanted() || retries.wasBusy())
	}
}

func (o *object) isWanted() bool { return o.wanted.idle() <= retryFor }

func (o *object) sleepUnlessWoken(ctx context.Context, pause time.Duration) {
	select {
	case <-time.After(pause):
	case <-o.woken:
	case <-ctx.Done():
	}
}

func (o *object) connect(ctx context.Context) (*proxy, error) {
	p := o.pool
	release, err := p.limits.acquire(ctx, o)
	if err != nil {
		return nil, err
	}
	defer release()
	worker, listening, err := o.dial(ctx)
	if err != nil {
		return nil, err
	}
	p.setListening(o, listening)
	o.reviewOutage()
	p.outages.connected(o)
	node, err := dialNode(ctx, p.node, o.name)
	if err != nil {
		worker.CloseNow()
		return nil, err
	}
	return &proxy{worker: worker, node: node, object: o}, nil
}

func (o *object) dial(ctx context.Context) (conn *websocket.Conn, listening bool, err error) {
	p := o.pool
	ctx, cancel := p.workload.withTimeout(ctx, dialTimeout)
	defer cancel()
	start := time.Now()
	terms := dialTerms{durable: p.listeners.durable(), onlyListener: o.listening.Load() && !o.isWanted()}
	conn, listening, err = dialWorker(ctx, &p.config, p.domain, o.name, terms)
	if err != nil && errors.Is(context.Cause(ctx), errNoAnswer) {
		p.outages.timedOut(start)
		return nil, false, errNoAnswer
	}
	return conn, listening, err
}
