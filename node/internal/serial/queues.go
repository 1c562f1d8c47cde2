package serial

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// Queues is a set of named task queues. A queue runs its tasks in order on a goroutine that it has to itself for as
// long as it has tasks. The zero value is ready to use.
type Queues struct {
	unfinished atomic.Int64 // total size of the tasks that have not returned

	mu       sync.Mutex
	byName   map[string]queue
	progress chan struct{} // closed when a task returns or a queue ends; nil if nobody waits for that
	standby  chan string   // passes the name of a queue to an idle goroutine of KeepWorkers; nil without those
}

// A queue holds the tasks that its goroutine has not taken yet, and their total size.
type queue struct {
	tasks []task
	size  int
}

type task struct {
	run  func()
	size int
}

// Add appends a task that holds size bytes to a queue.
func (s *Queues) Add(name string, size int, run func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.add(name, task{run, size})
}

// AddWithin is Add, unless limit bytes already wait in the queue. It reports whether it added the task.
func (s *Queues) AddWithin(limit int, name string, size int, run func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byName[name].size >= limit {
		return false
	}
	s.add(name, task{run, size})
	return true
}

// AddToAll adds a task that follows the earlier tasks of several queues, and precedes their later ones. names must be
// distinct, and not empty.
func (s *Queues) AddToAll(names []string, size int, run func()) {
	s.mu.Lock() // all queues get such tasks in the same order, so two of them never wait for each other
	defer s.mu.Unlock()
	var arrived sync.WaitGroup
	done := make(chan struct{})
	for _, name := range names[1:] {
		arrived.Add(1)
		s.add(name, task{run: func() {
			arrived.Done()
			<-done
		}})
	}
	s.add(names[0], task{size: size, run: func() {
		defer close(done)
		arrived.Wait()
		run()
	}})
}

func (s *Queues) add(name string, t task) {
	if s.byName == nil {
		s.byName = map[string]queue{}
	}
	q, busy := s.byName[name]
	s.byName[name] = queue{append(q.tasks, t), q.size + t.size}
	s.unfinished.Add(int64(t.size))
	if busy {
		return
	}
	select {
	case s.standby <- name:
	default:
		go s.run(name)
	}
}

// KeepWorkers keeps a goroutine for each processor until done is closed. A queue uses one of those if any is idle,
// because a new goroutine would have to grow its stack for each lone task.
func (s *Queues) KeepWorkers(done <-chan struct{}) {
	standby := make(chan string)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.standby = standby
	for range runtime.GOMAXPROCS(0) {
		go func() {
			for name := range standby {
				s.run(name)
			}
		}()
	}
	go func() {
		<-done
		s.mu.Lock()
		defer s.mu.Unlock()
		s.standby = nil
		close(standby)
	}()
}

// Waiting returns how many bytes wait in a queue.
func (s *Queues) Waiting(name string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byName[name].size
}

// Busy reports whether a queue has a task that waits or runs.
func (s *Queues) Busy(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, busy := s.byName[name]
	return busy
}

// Size returns the bytes of all tasks that wait or run. It takes no lock.
func (s *Queues) Size() int { return int(s.unfinished.Load()) }

// AwaitSize blocks until Size is at most limit.
func (s *Queues) AwaitSize(limit int) { s.await(func() bool { return s.Size() <= limit }) }

// AwaitIdle blocks until all tasks have returned.
func (s *Queues) AwaitIdle() { s.await(func() bool { return len(s.byName) == 0 }) }

func (s *Queues) await(met func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !met() {
		if s.progress == nil {
			s.progress = make(chan struct{})
		}
		progress := s.progress
		s.mu.Unlock()
		<-progress
		s.mu.Lock()
	}
}

func (s *Queues) run(name string) {
	for tasks := s.take(name); len(tasks) > 0; tasks = s.take(name) {
		for i, t := range tasks {
			tasks[i] = task{} // frees the task's data as soon as it has run
			t.run()
			s.finish(t.size)
		}
	}
}

// take removes and returns the tasks of a queue. If there are none, the queue ends.
func (s *Queues) take(name string) []task {
	s.mu.Lock()
	defer s.mu.Unlock()
	tasks := s.byName[name].tasks
	if len(tasks) > 0 {
		s.byName[name] = queue{}
		return tasks
	}
	delete(s.byName, name)
	s.notify()
	return nil
}

func (s *Queues) finish(size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unfinished.Add(-int64(size))
	s.notify()
}

func (s *Queues) notify() {
	if s.progress != nil {
		close(s.progress)
		s.progress = nil
	}
}
