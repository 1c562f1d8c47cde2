package workers

import (
	"context"
	"log/slog"
	"net/http"
	"reflect"
	"strings"
	"sync"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/lag"
)

// Node is what a Dialer needs of a node.Node.
type Node interface {
	http.Handler
	Wake(name string)
	Dials(name string) bool
	RenewNames(name string)
	Excuses() *lag.Excuses
}

// A Dialer is a node.Waker. Its methods are safe for concurrent use.
type Dialer struct {
	domain    string
	logger    *slog.Logger
	listeners *listeners
	tasks     sync.WaitGroup

	// These are nil on a single node.
	mesh  *mesh.Mesh
	calls *mesh.Calls

	mu      sync.RWMutex
	closed  bool
	stop    context.CancelFunc // ends the tasks; nil until a worker is configured
	node    Node
	workers destinations.Workers
	pools   map[*destinations.Worker]*pool
}

// New returns a Dialer that serves no names until Configure.
func New(domain string, logger *slog.Logger) *Dialer {
	return &Dialer{domain: domain, logger: logger, listeners: newListeners(nil)}
}

// UseStore makes the Dialer remember listening objects through a restart. Call it before Configure.
func (d *Dialer) UseStore(store Store) { d.listeners = newListeners(store) }

// Configure applies a workers section that has passed Check. The objects of unchanged workers stay connected.
func (d *Dialer) Configure(node Node, workers destinations.Workers) {
	d.mu.Lock()
	if d.closed {
		workers = nil
	}
	if len(workers) > 0 && d.stop == nil {
		d.startRedialling()
	}
	unused := d.pools
	d.node = node
	d.workers = workers
	d.pools = map[*destinations.Worker]*pool{}
	for i := range workers {
		w := &workers[i]
		d.pools[w] = newPool(*w, d.domain, node, d.listeners, d.logger)
		for old, p := range unused {
			if reflect.DeepEqual(old, w) {
				p.retain(func(name string) bool { return workers.Find(name) == w })
				d.pools[w] = p
				delete(unused, old)
			}
		}
	}
	d.mu.Unlock()
	for _, p := range unused {
		p.close()
	}
}

// Close disconnects all objects.
func (d *Dialer) Close() {
	d.mu.Lock()
	d.closed = true
	stop := d.stop
	d.mu.Unlock()
	d.Configure(nil, nil)
	if stop != nil {
		stop()
	}
	d.tasks.Wait()
}

// Serves implements node.Waker.
func (d *Dialer) Serves(name string) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.workers.Find(name) != nil
}

// Wake implements node.Waker. It undoes a removal whatever has caused it, because a sender that waits for the object
// only looks up or watches its name.
func (d *Dialer) Wake(name string) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if p := d.pools[d.workers.Find(name)]; p != nil {
		d.listeners.readmit(name)
		p.wake(name)
	}
}

// Handler answers the POST to /ws by which an object asks to be dialled, and passes other requests on.
func (d *Dialer) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := r.Header.Get("Authorization")
		if r.Method != http.MethodPost || r.URL.Path != "/ws" || !strings.HasPrefix(header, authScheme) {
			next.ServeHTTP(w, r)
			return
		}
		c, signature := parseCredential(header)
		d.mu.RLock()
		worker := d.workers.Find(c.name)
		p := d.pools[worker]
		node := d.node
		d.mu.RUnlock()
		reminder := r.Header.Get(onlyListenerHeader) == "true"
		removed := d.listeners.isRemoved(c.name)
		switch {
		case worker == nil:
			http.Error(w, "the name matches nothing in the node's workers section", http.StatusNotFound)
		case !c.verify(purposeWake, worker.Secret, signature):
			http.Error(w, "the secret differs from the node's, or a clock is over 5 minutes off", http.StatusForbidden)
		case removed && (reminder || d.listeners.isBarred(c.name)):
			http.Error(w, removedText, http.StatusGone)
		case removed: // it may have something to send, but node.Wake would give it a place again
			p.wake(c.name)
			w.WriteHeader(http.StatusAccepted)
		case reminder:
			p.remind(c.name)
			w.WriteHeader(http.StatusAccepted)
		default:
			node.Wake(c.name)
			w.WriteHeader(http.StatusAccepted)
		}
	})
}
