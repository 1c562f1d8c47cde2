package native

import "sync"

// maxQueuedBytes is how many bytes of requests may wait in one task queue. Further requests are refused.
const maxQueuedBytes = 64 << 20

// requestOverhead estimates the memory of a request in addition to its bytes.
const requestOverhead = 1 << 10

// taskQueues is a set of serial task queues. Each client has one, and one more for each peer node that it
// uses. A queue runs its tasks in order on its own goroutine, so different queues run concurrently.
type taskQueues struct {
	mu     sync.Mutex
	byName map[string]taskQueue
}

// taskQueue holds the waiting tasks of one queue, and their total size in bytes.
type taskQueue struct {
	tasks []func()
	size  int
}

// add appends a task of size bytes to a task queue. It returns false if the queue is full. A task of size 0 is always
// accepted.
func (t *taskQueues) add(client string, size int, task func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byName == nil {
		t.byName = map[string]taskQueue{}
	}
	queue, busy := t.byName[client]
	if size > 0 && queue.size >= maxQueuedBytes {
		return false
	}
	t.byName[client] = taskQueue{append(queue.tasks, task), queue.size + size}
	if !busy {
		go t.run(client)
	}
	return true
}

// size returns how many bytes wait in a task queue.
func (t *taskQueues) size(client string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byName[client].size
}

func (t *taskQueues) run(client string) {
	for {
		t.mu.Lock()
		acts := t.byName[client].tasks
		if len(acts) == 0 {
			delete(t.byName, client)
			t.mu.Unlock()
			return
		}
		t.byName[client] = taskQueue{}
		t.mu.Unlock()
		for i, task := range acts {
			acts[i] = nil // frees the request as soon as it is served
			task()
		}
	}
}
