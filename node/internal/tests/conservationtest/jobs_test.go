package conservationtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

const (
	// reconnectTime is how long a worker may take to notice a dead connection, and to dial again.
	reconnectTime = time.Minute
	// answerTime is the deadline of a request, which outlasts every seed.
	answerTime = 3 * time.Hour
)

var errInvalid = errors.New("it is invalid")

type jobKind int

const (
	sound        jobKind = iota
	invalid              // its handler gives up
	crashing             // it kills its worker
	unanswerable         // it is a request whose answer cannot be sent
)

type modelJob struct {
	id           int
	queue, group string
	kind         jobKind
	takes        time.Duration
	silently     bool
	request      bool
	early        bool // its handler replies before the work

	runs       []*jobRun
	done, dead bool
	call       *jobCall // nil until the request has ended
}

type jobRun struct {
	span
	worker *worker
	failed bool // by the dependency
}

// A jobCall is what the caller of a request has seen.
type jobCall struct {
	span
	answer string
	err    error
}

// A jobSite runs the node and connects the clients, in virtual or in real time.
type jobSite interface {
	// start starts a node that gives the jobs so many attempts, and connects the sender of the jobs.
	start(attempts int) *host.Runtime
	// launch connects a worker, and sets its router.
	launch(k *worker)
	restart()
}

// A jobWorld has workers on distant links, which are deployed, crash and block while a dependency fails.
type jobWorld struct {
	site jobSite
	// In real time the node restarts, and there is nothing that takes minutes.
	realTime   bool
	ackTime    time.Duration // how long a result may be on its way
	ctx        context.Context
	queues     []string
	options    host.ConsumeOptions
	delay      time.Duration
	background sync.WaitGroup

	mu        sync.Mutex
	jobs      []*modelJob
	workers   []*worker
	downUntil time.Time // of the dependency
	crashes   int
	restarts  []span
}

// A sound job never becomes a dead letter, and runs again only if its worker died or was cut off before its result had
// arrived. Every other job becomes a dead letter. A request gets its own answer, or its failure as soon as that is
// final.
func TestAJobRunsOnceUnlessItsOwnRunFails(t *testing.T) {
	tier.Integration(t)
	log.SetOutput(io.Discard) // the workers' warnings
	defer log.SetOutput(os.Stderr)
	total := map[string]int{}
	for seed := range tier.EachSeed(40) {
		var faults []string
		synctest.Test(t, func(t *testing.T) {
			w := &jobWorld{site: &virtualSite{t: t}, ackTime: time.Second}
			faults = w.play(t.Context(), rand.New(rand.NewPCG(seed, 0)), total)
		})
		for _, fault := range faults {
			t.Errorf("seed %d: %s", seed, fault)
		}
	}
	t.Log(total)
}

func oneOf[T any](random *rand.Rand, all ...T) T { return all[random.IntN(len(all))] }

// plan chooses what happens, and how many attempts a job has.
func (w *jobWorld) plan(random *rand.Rand) (steps []string, attempts int) {
	// Each kill or block can count against a job that runs alone, and an outage of the dependency takes eight attempts.
	steps = []string{"deploy", "deploy", "deploy"}
	attempts = oneOf(random, 1, 3, 3, 10)
	switch {
	case w.realTime:
		attempts = 20
		steps = []string{"restart", "deploy", oneOf(random, "restart", "kill", "outage")}
	case attempts == 3:
		steps = append(steps, oneOf(random, "kill", "block"), oneOf(random, "deploy", "block"))
	case attempts == 10:
		steps = append(steps, "outage", oneOf(random, "deploy", "kill", "block"))
	}
	random.Shuffle(len(steps), func(i, k int) { steps[i], steps[k] = steps[k], steps[i] })
	return steps, attempts
}

func (w *jobWorld) play(ctx context.Context, random *rand.Rand, total map[string]int) (faults []string) {
	steps, attempts := w.plan(random)
	ctx, stop := context.WithCancel(ctx)
	w.ctx = ctx
	w.queues = []string{"jobs.a", "jobs.b"}[:1+random.IntN(2)]
	w.options = host.ConsumeOptions{Concurrency: oneOf(random, 1, 1, 3, 8), Credit: oneOf(random, 0, 0, 1, 8)}
	w.delay = oneOf[time.Duration](random, 0, 5, 50) * time.Millisecond
	defer w.background.Wait()
	defer stop()
	backend := w.site.start(attempts)
	must(backend.Queue("failed").Consume(ctx, w.bury))
	for range 1 + random.IntN(3) {
		w.startWorker()
	}
	crashers, pause, patience, quiet := 0, 9*time.Second, 2*time.Hour, 2*reconnectTime
	if w.realTime {
		pause, patience, quiet = 600*time.Millisecond, timeouts.Scale(3*time.Minute), 0
	} else if attempts > 1 {
		crashers = random.IntN(3)
	}
	for _, step := range steps {
		for range 4 + random.IntN(12) {
			w.submit(backend, w.newJob(random, &crashers))
		}
		time.Sleep(time.Duration(random.Int64N(int64(pause))))
		w.perform(step, random)
		total[step]++
	}
	for end := time.Now().Add(patience); w.unfinished() && time.Now().Before(end); {
		time.Sleep(pause / 2)
	}
	time.Sleep(quiet)
	w.mu.Lock()
	defer w.mu.Unlock()
	total["crashes"] += w.crashes
	total["jobs"] += len(w.jobs)
	for _, j := range w.jobs {
		if j.request {
			total["requests"]++
		}
		if j.lost() {
			total["lost answers"]++
		}
		if fault := cmp.Or(w.judge(j), w.judgeCall(j)); fault != "" {
			const format = "job %d (kind %d, %v, group %q) of %s %s, in %d runs; %v, %d attempts, %+v"
			faults = append(faults, fmt.Sprintf(format,
				j.id, j.kind, j.takes, j.group, j.queue, fault, len(j.runs), steps, attempts, w.options))
		}
	}
	return faults
}

func (w *jobWorld) newJob(random *rand.Rand, crashers *int) *modelJob {
	w.mu.Lock()
	defer w.mu.Unlock()
	j := &modelJob{
		id: len(w.jobs), queue: oneOf(random, w.queues...), group: oneOf(random, "", "", "x", "y"),
		takes:    oneOf[time.Duration](random, 0, 0, 10, 300, 300, 2000, 12_000) * time.Millisecond,
		silently: random.IntN(3) == 0, request: random.IntN(2) == 0,
	}
	if w.realTime {
		j.takes /= 40
	}
	if w.realTime && j.request {
		j.group = "" // nothing tells when the node has the request, so the next job could overtake it
	}
	switch n := random.IntN(12); {
	case n == 0:
		j.kind = invalid
	case n == 1 && *crashers > 0:
		j.kind = crashing
		*crashers--
	case n == 2 && j.request:
		j.kind = unanswerable
	case n == 3:
		j.early = j.request
	}
	w.jobs = append(w.jobs, j)
	return j
}

func (w *jobWorld) submit(backend *host.Runtime, j *modelJob) {
	queue, text, properties := backend.Queue(j.queue), strconv.Itoa(j.id), host.Properties{Group: j.group}
	if !j.request {
		must(0, queue.Send(w.ctx, text, properties))
		return
	}
	w.background.Go(func() {
		ctx, cancel := context.WithTimeout(w.ctx, answerTime)
		defer cancel()
		call := &jobCall{span: span{from: time.Now()}}
		answer, err := queue.Request(ctx, text, properties)
		if call.to, call.err = time.Now(), err; err == nil {
			call.answer = answer.Text()
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		j.call = call
	})
	if !w.realTime {
		time.Sleep(time.Millisecond) // the request reaches the node
	}
}

// restart kills the node and starts it again, which cuts off every worker.
func (w *jobWorld) restart() {
	from := time.Now()
	w.site.restart()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.restarts = append(w.restarts, span{from, time.Now()})
}

func (w *jobWorld) perform(step string, random *rand.Rand) {
	if step == "restart" {
		w.restart()
		return
	}
	w.mu.Lock()
	running := slices.DeleteFunc(slices.Clone(w.workers), func(k *worker) bool {
		return k.dead || k.leaving || time.Now().Before(k.blockedUntil)
	})
	if step == "outage" {
		w.downUntil = time.Now().Add(3 * time.Second)
	}
	if step == "outage" || len(running) == 0 {
		w.mu.Unlock()
		return
	}
	k := oneOf(random, running...)
	k.leaving = step == "deploy"
	w.mu.Unlock()
	switch step {
	case "kill":
		k.crash(random.IntN(2) == 0 && !w.realTime)
	case "block":
		k.block(time.Duration(3+random.IntN(60)) * time.Second)
	default:
		w.background.Go(w.startWorker)
		w.background.Go(k.retire)
	}
}

// sleep reports false once the test is over.
func (w *jobWorld) sleep(length time.Duration) bool {
	select {
	case <-time.After(length):
		return true
	case <-w.ctx.Done():
		return false
	}
}

func (w *jobWorld) begin(k *worker, id string) (*modelJob, *jobRun) {
	w.mu.Lock()
	defer w.mu.Unlock()
	j := w.jobs[must(strconv.Atoi(id))]
	r := &jobRun{span: span{time.Now(), time.Now().Add(j.takes)}, worker: k}
	j.runs = append(j.runs, r)
	return j, r
}

func (w *jobWorld) finish(j *modelJob, r *jobRun) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	r.to = time.Now()
	r.failed = r.to.Before(w.downUntil)
	switch {
	case r.failed:
		return errors.New("the database is down")
	case j.kind == invalid:
		return fmt.Errorf("order %d: %w", j.id, host.Permanent(errInvalid))
	}
	j.done = j.kind != unanswerable
	return nil
}

func (w *jobWorld) bury(d *host.Delivered) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.jobs[must(strconv.Atoi(d.Text()))].dead = true
	return nil
}

func (w *jobWorld) unfinished() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.jobs, func(j *modelJob) bool { return !j.settled() || j.request && j.call == nil })
}

// lost reports whether the job's caller was told that the node has lost the answer.
func (j *modelJob) lost() bool {
	return j.call != nil && errors.Is(j.call.err, &host.Error{Code: host.SessionReset})
}

// settled reports whether the job has ended, or may never have been stored.
func (j *modelJob) settled() bool { return j.done || j.dead || j.lost() && len(j.runs) == 0 }

// judge returns what is wrong with a job's fate.
func (w *jobWorld) judge(j *modelJob) string {
	switch {
	case j.kind == sound && j.dead:
		return "is a dead letter"
	case !j.settled(), j.kind != sound && j.done:
		return "is stuck or lost"
	}
	undisturbed := slices.DeleteFunc(slices.Clone(j.runs), func(r *jobRun) bool { return r.failed || w.disturbed(r) })
	if len(undisturbed) > 1 {
		return "ran again without a cause"
	}
	// A group keeps its order through deploys and failures, but moves on from a worker that is cut off.
	calm := len(w.restarts) == 0 &&
		!slices.ContainsFunc(w.workers, func(k *worker) bool { return len(k.outages) > 0 })
	for _, earlier := range w.jobs[:j.id] {
		sameGroup := j.group != "" && earlier.group == j.group && earlier.queue == j.queue
		if sameGroup && calm && len(earlier.runs) > 0 && j.runs[0].from.Before(earlier.runs[len(earlier.runs)-1].to) {
			return fmt.Sprint("overtook job ", earlier.id)
		}
	}
	return ""
}

// judgeCall returns what is wrong with what a request's caller has seen.
func (w *jobWorld) judgeCall(j *modelJob) string {
	if !j.request {
		return ""
	}
	if j.call == nil {
		return "has left its caller waiting"
	}
	failure, _ := errors.AsType[*host.Error](j.call.err)
	reason := map[jobKind]string{invalid: "permanent-error", unanswerable: "permanent-error"}[j.kind]
	switch {
	case j.lost() && slices.ContainsFunc(w.restarts, j.call.overlaps):
		return ""
	case j.kind == sound && j.call.answer == fmt.Sprint("answer ", j.id):
		return ""
	case j.kind == sound || failure == nil || failure.Code != host.ListenerFailed:
	case failure.Reason == "out-of-attempts" && (j.kind == crashing || slices.ContainsFunc(j.runs, w.disturbed)):
		return ""
	case failure.Reason == reason:
		last := j.runs[len(j.runs)-1]
		if late := j.call.to.Sub(last.to); late > w.ackTime && !w.disturbed(last) {
			return fmt.Sprint("has told its caller only after ", late)
		}
		return ""
	}
	return fmt.Sprintf("has given its caller %q, %v", j.call.answer, j.call.err)
}

// disturbed reports whether the worker or the node died, or was cut off, before the node had the run's result.
func (w *jobWorld) disturbed(r *jobRun) bool {
	run := span{r.from, r.to.Add(w.ackTime)}
	// A worker goes on with the jobs that it has for the rest of its lease.
	withLease := span{r.from.Add(-5 * time.Second), run.to}
	return slices.ContainsFunc(r.worker.outages, run.overlaps) || slices.ContainsFunc(w.restarts, withLease.overlaps)
}
