package node

import (
	"net/http"
	"runtime"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/memnet"
)

const (
	loginsPerCore = 64              // keeps a core busy with logins at a round trip of about 120 ms
	loginPatience = 2 * time.Second // how long one socket may keep its place
	maxPlaces     = 1 << 30         // never reached; the values take no memory
)

// An acceptQueue limits the sockets that are between their upgrade and their login. The others wait, which costs the
// node nothing. A crowd that logs in together would delay every answer, and each late answer causes repeats, probes and
// spare sockets.
type acceptQueue struct {
	places chan struct{} // has a value for each free place

	mu      sync.Mutex
	surplus int // places to remove as they become free
}

func newAcceptQueue() *acceptQueue {
	q := &acceptQueue{places: make(chan struct{}, maxPlaces)}
	for range loginsPerCore * max(runtime.GOMAXPROCS(0), 2) {
		q.free()
	}
	return q
}

// enter waits for a place, and returns nil if the client gives up first. leave may be called more than once.
func (q *acceptQueue) enter(r *http.Request) (leave func()) {
	if memnet.IsPipe(r.RemoteAddr) { // the node's own runtimes
		return func() {}
	}
	select {
	case <-q.places:
	case <-r.Context().Done():
		return nil
	}
	runtime.Gosched() // the work for connected clients goes first
	overdue := time.AfterFunc(loginPatience, q.widen)
	return func() {
		inTime := overdue.Stop()
		if inTime {
			q.free()
		}
	}
}

// widen frees the place of a socket that is slow to log in, and adds another for a while. Distant or silent clients
// therefore cannot keep the others out.
func (q *acceptQueue) widen() {
	q.free()
	q.free()
	time.AfterFunc(2*loginPatience, q.narrow)
}

func (q *acceptQueue) narrow() {
	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case <-q.places:
	default:
		q.surplus++
	}
}

func (q *acceptQueue) free() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.surplus > 0 {
		q.surplus--
	} else {
		q.places <- struct{}{}
	}
}
