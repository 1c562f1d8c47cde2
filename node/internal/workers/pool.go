package workers

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/time/rate"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/destinations"
)

const (
	maxParallelDials = 32
	dialsPerSecond   = 100
	firstRetry       = 50 * time.Millisecond
	maxRetry         = 5 * time.Second
	retryFor         = 15 * time.Second // how long dialling continues after an object was last needed
	warningInterval  = 10 * time.Second

	closeByObject websocket.StatusCode = 4000 // the node confirms that the runtime has closed
	closeReplaced websocket.StatusCode = 4001 // the object has a newer socket, from another node
)

var errFull = errors.New("too many objects are in use (maxObjects)")

// A pool keeps the connections to the objects of one worker.
type pool struct {
	config   destinations.Worker
	domain   string
	node     http.Handler
	logger   *slog.Logger
	warnings rate.Sometimes
	dialing  chan struct{}
	rate     *rate.Limiter
	tasks    sync.WaitGroup

	mu      sync.Mutex
	objects map[string]*object
}

// An object is a Durable Object that is connected or being dialled.
type object struct {
	name     string
	stop     context.CancelFunc
	activity activity
	wanted   time.Time // time of the last wake; guarded by pool.mu
}

func newPool(w destinations.Worker, domain string, node http.Handler, logger *slog.Logger) *pool {
	return &pool{
		config: w, domain: domain, node: node, logger: logger.With("worker", w.URL),
		warnings: rate.Sometimes{Interval: warningInterval}, objects: map[string]*object{},
		dialing: make(chan struct{}, maxParallelDials), rate: rate.NewLimiter(dialsPerSecond, dialsPerSecond),
	}
}

func (p *pool) wake(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o := p.objects[name]; o != nil {
		o.wanted = time.Now()
		return
	}
	if len(p.objects) >= cmp.Or(p.config.MaxObjects, defaultMaxObjects) {
		dropped := p.dropIdle()
		if !dropped {
			p.warn(name, errFull)
			return
		}
	}
	ctx, stop := context.WithCancel(context.Background())
	o := &object{name: name, stop: stop, wanted: time.Now()}
	o.activity.touch()
	p.objects[name] = o
	p.tasks.Go(func() { p.maintain(ctx, o) })
}

// dropIdle makes room by disconnecting an idle object. It looks at a random sample, so its cost is fixed. mu is held.
func (p *pool) dropIdle() bool {
	sample := 64
	for _, o := range p.objects {
		if o.activity.idle() >= retryFor {
			p.drop(o)
			return true
		}
		sample--
		if sample == 0 {
			break
		}
	}
	return false
}

// drop disconnects an object and removes it from the pool. mu is held.
func (p *pool) drop(o *object) {
	o.stop()
	if p.objects[o.name] == o {
		delete(p.objects, o.name)
	}
}

// maintain connects an object, and reconnects it with exponential backoff for as long as it is needed.
func (p *pool) maintain(ctx context.Context, o *object) {
	pause := firstRetry
	var busy time.Time
	for {
		link, err := p.connect(ctx, o)
		if err == nil {
			start := time.Now()
			err = link.run(ctx)
			p.logger.Debug("object disconnected", "name", o.name, "cause", err)
			// An object that was disconnected during traffic may have stored messages to send. A handshake alone does
			// not count as traffic, or an object that always fails would be dialled forever.
			if last := time.Now().Add(-o.activity.idle()); last.Sub(start) > 5*firstRetry {
				pause = firstRetry
				busy = last
			}
		} else if ctx.Err() == nil {
			p.warn(o.name, err)
		}
		p.mu.Lock()
		code := websocket.CloseStatus(err)
		if code == closeByObject || code == closeReplaced || min(time.Since(o.wanted), time.Since(busy)) > retryFor {
			p.drop(o)
		}
		p.mu.Unlock()
		if sleep.For(ctx, pause/2+rand.N(pause/2)) != nil {
			return
		}
		pause = min(2*pause, maxRetry)
	}
}

func (p *pool) connect(ctx context.Context, o *object) (*proxy, error) {
	select {
	case p.dialing <- struct{}{}:
		defer func() { <-p.dialing }()
	case <-time.After(retryFor):
		return nil, errors.New("too many objects are being dialled")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if err := p.rate.Wait(ctx); err != nil {
		return nil, err
	}
	worker, err := dialWorker(ctx, &p.config, p.domain, o.name)
	if err != nil {
		return nil, err
	}
	node, err := dialNode(ctx, p.node, o.name)
	if err != nil {
		worker.CloseNow()
		return nil, err
	}
	return &proxy{worker: worker, node: node, activity: &o.activity}, nil
}

func (p *pool) warn(name string, err error) {
	p.warnings.Do(func() { p.logger.Warn("cannot connect a worker's object", "name", name, "error", err) })
}

// retain disconnects the objects for which keep is false.
func (p *pool) retain(keep func(name string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, o := range p.objects {
		if !keep(name) {
			p.drop(o)
		}
	}
}

// close disconnects all objects and waits for their goroutines. wake must not be called afterwards.
func (p *pool) close() {
	p.retain(func(string) bool { return false })
	p.tasks.Wait()
}
