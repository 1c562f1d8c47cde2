package workers

import (
	"context"
	"errors"
	"time"

	"golang.org/x/time/rate"
)

const (
	maxParallelDials = 32
	dialsPerSecond   = 100
)

var errNoTurn = errors.New("too many objects are being dialled")

// dialLimits paces the dials to one worker.
type dialLimits struct {
	all      chan struct{}
	unwanted chan struct{} // after a deploy, the listeners must not hold up an object for which a sender waits
	rate     *rate.Limiter
}

func newDialLimits() dialLimits {
	return dialLimits{
		all: make(chan struct{}, maxParallelDials), unwanted: make(chan struct{}, maxParallelDials/2),
		rate: rate.NewLimiter(dialsPerSecond, dialsPerSecond),
	}
}

// acquire waits until an object may be dialled.
func (l *dialLimits) acquire(ctx context.Context, o *object) (release func(), err error) {
	releaseUnwanted := l.acquireUnwanted(ctx, o)
	select {
	case l.all <- struct{}{}:
	case <-time.After(retryFor):
		err = errNoTurn
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		releaseUnwanted()
		return nil, err
	}
	release = func() {
		<-l.all
		releaseUnwanted()
	}
	if err := l.rate.Wait(ctx); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

func (l *dialLimits) acquireUnwanted(ctx context.Context, o *object) (release func()) {
	for !o.isWanted() && ctx.Err() == nil {
		select {
		case l.unwanted <- struct{}{}:
			return func() { <-l.unwanted }
		case <-o.woken:
		case <-ctx.Done():
		}
	}
	return func() {}
}
