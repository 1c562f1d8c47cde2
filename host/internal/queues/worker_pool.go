package queues

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// A job is a delivery that is ready for its handler.
type job struct {
	group    string
	run      func()
	messages int
}

// A workerPool runs jobs concurrently, except that the jobs of one group run one at a time and in order. The consumer's
// credit bounds the number of queued jobs.
type workerPool struct {
	// If until is set, one goroutine waits for a job on standby until that is closed, because a new one would have to
	// grow its stack for each lone job.
	until   <-chan struct{}
	standby chan job
	waits   atomic.Bool

	mu     sync.Mutex
	idle   int              // how many more workers may start
	ready  []job            // at most one job per group
	behind map[string][]job // the waiting jobs of each group that has a ready or running job
}

func newWorkerPool(concurrency int) *workerPool {
	return &workerPool{idle: concurrency, standby: make(chan job), behind: map[string][]job{}}
}

// add starts or queues a job. It never blocks, and reports whether the job has to wait.
func (p *workerPool) add(j job) (waits bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if later, busy := p.behind[j.group]; busy {
		p.behind[j.group] = append(later, j)
		return true
	}
	if j.group != "" {
		p.behind[j.group] = nil
	}
	if p.idle == 0 {
		p.ready = append(p.ready, j)
		return true
	}
	p.idle--
	select {
	case p.standby <- j:
	default:
		go p.work(j)
	}
	return false
}

// waiting counts the messages of the jobs that have not started. p may be nil.
func (p *workerPool) waiting() (n int) {
	if p == nil {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, jobs := range append(slices.Collect(maps.Values(p.behind)), p.ready) {
		for _, j := range jobs {
			n += j.messages
		}
	}
	return n
}

func (p *workerPool) work(j job) {
	for more := true; more; {
		j.run()
		if j, more = p.next(j.group); !more {
			j, more = p.awaitJob()
		}
	}
}

// awaitJob keeps the calling goroutine on standby, unless another one is.
func (p *workerPool) awaitJob() (j job, found bool) {
	if p.until == nil || p.waits.Swap(true) {
		return job{}, false
	}
	defer p.waits.Store(false)
	select {
	case j = <-p.standby:
		return j, true
	case <-p.until:
		return job{}, false
	}
}

// next returns the next job for a worker that has finished a job of the given group. That group's next job goes to the
// end of the ready queue, so groups are served round-robin.
func (p *workerPool) next(finished string) (j job, found bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if later := p.behind[finished]; len(later) > 0 {
		j, p.behind[finished] = shift(later)
		p.ready = append(p.ready, j)
	} else {
		delete(p.behind, finished)
	}
	if len(p.ready) == 0 {
		p.idle++
		return job{}, false
	}
	j, p.ready = shift(p.ready)
	return j, true
}

func shift(jobs []job) (first job, rest []job) {
	first = jobs[0]
	jobs[0] = job{}
	return first, jobs[1:]
}
