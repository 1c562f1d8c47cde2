package conservationtest

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
)

// A worker is one run of a program that consumes jobs. jobWorld.mu guards the last fields.
type worker struct {
	world     *jobWorld
	runtime   *host.Runtime
	router    *testbed.Router
	consumers []*host.Consumer

	dead, leaving bool
	blockedUntil  time.Time
	outages       []span // in which it was dead or cut off
}

type span struct{ from, to time.Time }

func (s span) overlaps(other span) bool { return !s.from.After(other.to) && !other.from.After(s.to) }

func (w *jobWorld) startWorker() {
	k := &worker{world: w, router: w.node.StartRouter()}
	k.router.Up.SetShape(testbed.Shape{Delay: w.delay})
	k.router.Down.SetShape(testbed.Shape{Delay: w.delay})
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if k.pause() > 0 {
			return nil, errors.New("the worker does not run")
		}
		return w.node.Network.Dial(ctx, network, address)
	}
	k.runtime = w.node.ConnectThrough(k.router, host.Options{Dial: dial})
	var consumers []*host.Consumer
	for _, name := range w.queues {
		// A job can crash the worker before it has started all its consumers.
		if c, err := k.runtime.Queue(name).Consume(w.ctx, k.handle, w.options); err == nil {
			consumers = append(consumers, c)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	k.consumers = consumers
	w.workers = append(w.workers, k)
}

// pause returns for how long the worker does nothing.
func (k *worker) pause() time.Duration {
	k.world.mu.Lock()
	defer k.world.mu.Unlock()
	if k.dead {
		return time.Hour
	}
	return time.Until(k.blockedUntil)
}

// awaitRunning waits while the worker is blocked or dead, and reports false once the test is over.
func (k *worker) awaitRunning() bool {
	for pause := k.pause(); pause > 0; pause = k.pause() {
		if !k.world.sleep(pause) {
			return false
		}
	}
	return true
}

func (k *worker) handle(d *host.Delivered) error {
	w := k.world
	if !k.awaitRunning() {
		return w.ctx.Err()
	}
	j, r := w.begin(k, d.Text())
	w.sleep(j.takes)
	if k.awaitRunning() && j.kind == crashing {
		k.crash(j.silently)
	}
	if !k.awaitRunning() {
		return w.ctx.Err()
	}
	return w.finish(j, r)
}

// crash ends the worker without a word, and starts its successor. silently loses the bytes that are on their way.
func (k *worker) crash(silently bool) {
	w := k.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if k.dead {
		return
	}
	k.dead = true
	k.outages = append(k.outages, span{time.Now(), time.Now().Add(24 * time.Hour)})
	w.crashes++
	if silently {
		k.router.Forget()
	} else {
		k.router.Cut()
	}
	if !k.leaving {
		w.background.Go(func() {
			if w.sleep(time.Second) {
				w.startWorker()
			}
		})
	}
}

// block stops the worker and its connection for some time, as a blocked event loop does.
func (k *worker) block(length time.Duration) {
	k.world.mu.Lock()
	defer k.world.mu.Unlock()
	k.blockedUntil = time.Now().Add(length)
	k.outages = append(k.outages, span{time.Now(), k.blockedUntil.Add(reconnectTime)})
	k.router.Forget()
}

// retire ends the worker as the guide says.
func (k *worker) retire() {
	var closing sync.WaitGroup
	for _, c := range k.consumers {
		closing.Go(func() { _ = c.CloseAndWait(k.world.ctx) })
	}
	closing.Wait()
	if k.awaitRunning() {
		k.runtime.Close()
	}
}
