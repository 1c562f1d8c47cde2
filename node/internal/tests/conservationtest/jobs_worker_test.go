package conservationtest

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
)

// A worker is one run of a program that consumes jobs. jobWorld.mu guards the last fields.
type worker struct {
	world  *jobWorld
	router *testbed.Router
	retire func() // ends it as the guide says

	dead, leaving bool
	blockedUntil  time.Time
	outages       []span // in which it was dead or cut off
}

type span struct{ from, to time.Time }

func (s span) overlaps(other span) bool { return !s.from.After(other.to) && !other.from.After(s.to) }

func (w *jobWorld) startWorker() {
	k := &worker{world: w}
	w.site.launch(k)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.workers = append(w.workers, k)
}

func (k *worker) useRouter(router *testbed.Router) {
	k.router = router
	router.Up.SetShape(testbed.Shape{Delay: k.world.delay})
	router.Down.SetShape(testbed.Shape{Delay: k.world.delay})
}

// consume makes a Go runtime the worker.
func (k *worker) consume(r *host.Runtime) {
	w := k.world
	handle := func(d *host.Delivered) error {
		answer, err := k.handle(d.Text(), func(answer string) { _ = d.Reply(answer) })
		switch answer {
		case "":
			return err
		case unsendable:
			return d.Reply(func() {})
		}
		return d.Reply(answer)
	}
	var consumers []*host.Consumer
	for _, name := range w.queues {
		// A job can crash the worker before it has started all its consumers.
		if c, err := r.Queue(name).Consume(w.ctx, handle, w.options); err == nil {
			consumers = append(consumers, c)
		}
	}
	k.retire = func() {
		var closing sync.WaitGroup
		for _, c := range consumers {
			closing.Go(func() { _ = c.CloseAndWait(w.ctx) })
		}
		closing.Wait()
		if k.awaitRunning() {
			r.Close()
		}
	}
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

// unsendable stands for an answer that cannot be sent.
const unsendable = "unsendable"

// handle runs a job. It returns the answer with which the handler ends, if any.
func (k *worker) handle(id string, replyEarly func(answer string)) (answer string, err error) {
	w := k.world
	if !k.awaitRunning() {
		return "", w.ctx.Err()
	}
	j, r := w.begin(k, id)
	if j.early {
		replyEarly("answer " + id)
	}
	w.sleep(j.takes)
	if k.awaitRunning() && j.kind == crashing {
		k.crash(j.silently)
	}
	if !k.awaitRunning() {
		return "", w.ctx.Err()
	}
	switch err := w.finish(j, r); {
	case err != nil || !j.request || j.early:
		return "", err
	case j.kind == unanswerable:
		return unsendable, nil
	}
	return "answer " + id, nil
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
		k.router.PointAt("ws://127.0.0.1:1/ws")
		k.router.CutAny()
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
