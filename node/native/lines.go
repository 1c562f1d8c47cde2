package native

import "sync"

// mostWaiting is how many bytes of requests may wait in one line. Further requests are refused.
const mostWaiting = 64 << 20

// perRequest estimates the memory of a request in addition to its bytes.
const perRequest = 1 << 10

// lines is a set of serial task queues, called lines. Each client has one, and one more for each peer node that it
// uses. A line runs its tasks in order on its own goroutine, so different lines run concurrently.
type lines struct {
	mu    sync.Mutex
	lines map[string]line
}

// line holds the waiting tasks of one queue, and their total size in bytes.
type line struct {
	acts   []func()
	weight int
}

// add appends a task of weight bytes to a line. It returns false if the line is full. A task of weight 0 is always
// accepted.
func (l *lines) add(client string, weight int, act func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lines == nil {
		l.lines = map[string]line{}
	}
	x, busy := l.lines[client]
	if weight > 0 && x.weight >= mostWaiting {
		return false
	}
	l.lines[client] = line{append(x.acts, act), x.weight + weight}
	if !busy {
		go l.run(client)
	}
	return true
}

// weight returns how many bytes wait in a line.
func (l *lines) weight(client string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lines[client].weight
}

func (l *lines) run(client string) {
	for {
		l.mu.Lock()
		acts := l.lines[client].acts
		if len(acts) == 0 {
			delete(l.lines, client)
			l.mu.Unlock()
			return
		}
		l.lines[client] = line{}
		l.mu.Unlock()
		for i, act := range acts {
			acts[i] = nil // frees the request as soon as it is served
			act()
		}
	}
}
