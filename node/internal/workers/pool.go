package workers

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/hyroute/hyroute/node/destinations"
)

const warningInterval = 10 * time.Second

var (
	errFull             = errors.New("too many objects are in use (maxObjects)")
	errTooManyListeners = errors.New("too many objects subscribe, consume or are in rooms (maxObjects)")
)

// A pool keeps the connections to the objects of one worker.
type pool struct {
	config    destinations.Worker
	domain    string
	node      Node
	listeners *listeners
	logger    *slog.Logger
	warnings  rate.Sometimes
	limits    dialLimits
	outages   *outages
	workload  workload
	tasks     sync.WaitGroup

	mu        sync.Mutex
	closed    bool
	listening int // how many of the objects are kept connected as listeners
	objects   map[string]*object
}

func newPool(w destinations.Worker, domain string, node Node, listeners *listeners, logger *slog.Logger) *pool {
	return &pool{
		config: w, domain: domain, node: node, listeners: listeners, logger: logger.With("worker", w.URL),
		warnings: rate.Sometimes{Interval: warningInterval}, limits: newDialLimits(), objects: map[string]*object{},
		outages: newOutages(func(name string) func() { return node.Excuses().Begin(name, w.User) }),
	}
}

// wake connects an object that somebody has asked for.
func (p *pool) wake(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	if o := p.objects[name]; o != nil {
		o.wanted.touch()
		o.woken.raise()
		return
	}
	if len(p.objects)-p.listening >= p.limit() {
		dropped := p.dropIdle()
		if !dropped {
			p.warn(name, errFull)
			return
		}
	}
	o := &object{name: name}
	o.wanted.touch()
	p.start(o)
}

// remind handles a listener's own request for a dial, which also shows that its worker is up.
func (p *pool) remind(name string) {
	switch {
	case p.node.Dials(name):
		p.redial(name)
	case p.listeners.durable(): // the node that dials it reads the same store
		p.listeners.set(name, true)
	default:
		p.node.Wake(name)
	}
}

// redial connects an object that is listed as a listener.
func (p *pool) redial(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch o := p.objects[name]; {
	case o != nil:
		o.woken.raise()
	case p.closed:
	case p.listening >= p.limit():
		p.warn(name, errTooManyListeners)
	default:
		o = &object{name: name, listens: true}
		p.count(o, true)
		p.start(o)
	}
}

// limit applies to the listeners and to the other objects separately, because listeners never make room.
func (p *pool) limit() int { return cmp.Or(p.config.MaxObjects, defaultMaxObjects) }

// start begins to dial an object. mu is held.
func (p *pool) start(o *object) {
	ctx, stop := context.WithCancel(context.Background())
	o.pool = p
	o.stop = stop
	o.woken = make(signal, 1)
	o.activity.touch()
	p.objects[o.name] = o
	p.tasks.Go(func() { o.maintain(ctx) })
}

func (p *pool) has(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.objects[name] != nil
}

func (p *pool) setListening(o *object, listening bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	o.listens = listening
	p.place(o)
}

// place gives an object one of the listeners' places, or takes it back. mu is held.
func (p *pool) place(o *object) {
	switch listening := o.listens; {
	case p.objects[o.name] != o:
	case listening && p.listeners.isRemoved(o.name):
		p.count(o, false)
	case listening && !o.listening.Load() && p.listening >= p.limit(): // its alarm asks again once it is disconnected
		p.warn(o.name, errTooManyListeners)
	default:
		p.count(o, listening)
		p.listeners.set(o.name, listening)
	}
}

// count changes whether an object has one of the listeners' places. mu is held.
func (p *pool) count(o *object, listening bool) {
	was := o.listening.Swap(listening)
	if was {
		p.listening--
	}
	if listening {
		p.listening++
	}
}

func (p *pool) relist() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, o := range p.objects {
		if o.listens && (o.listening.Load() || p.listening < p.limit()) {
			p.place(o)
		}
	}
}

func (p *pool) disconnect(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if o := p.objects[name]; o != nil {
		p.drop(o)
	}
}

// dropIdle makes room by disconnecting an idle object. It looks at a random sample, so its cost is fixed. mu is held.
func (p *pool) dropIdle() bool {
	sample := 64
	for _, o := range p.objects {
		if o.activity.idle() >= retryFor && !o.listening.Load() {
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
	p.count(o, false)
	if p.objects[o.name] == o {
		delete(p.objects, o.name)
	}
}

// dropUnless calls needed under the lock, so that no wake comes between it and the drop.
func (p *pool) dropUnless(o *object, needed func() bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !needed() {
		p.drop(o)
	}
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

// close disconnects all objects and waits for their goroutines.
func (p *pool) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.retain(func(string) bool { return false })
	p.tasks.Wait()
}
