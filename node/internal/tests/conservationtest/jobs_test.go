package conservationtest

import (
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
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

const (
	// reconnectTime is how long a worker may take to notice a dead connection, and to dial again.
	reconnectTime = time.Minute
	// ackTime is how long a result may be on its way.
	ackTime = time.Second
)

type jobKind int

const (
	sound    jobKind = iota
	invalid          // its handler gives up
	crashing         // it kills its worker
)

type modelJob struct {
	id           int
	queue, group string
	kind         jobKind
	takes        time.Duration
	silently     bool

	runs       []*jobRun
	done, dead bool
}

type jobRun struct {
	span
	worker *worker
	failed bool // by the dependency
}

// A jobWorld has workers on distant links, which are deployed, crash and block while a dependency fails.
type jobWorld struct {
	node       *bubble.Node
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
}

// A sound job never becomes a dead letter, and runs again only if its worker died or was cut off before its result had
// arrived. Every other job becomes a dead letter.
func TestAJobRunsOnceUnlessItsOwnRunFails(t *testing.T) {
	tier.Integration(t)
	log.SetOutput(io.Discard) // the workers' warnings
	defer log.SetOutput(os.Stderr)
	total := map[string]int{}
	for seed := range tier.EachSeed(40) {
		var faults []string
		synctest.Test(t, func(t *testing.T) { faults = playJobs(t, rand.New(rand.NewPCG(seed, 0)), total) })
		for _, fault := range faults {
			t.Errorf("seed %d: %s", seed, fault)
		}
	}
	t.Log(total)
}

func oneOf[T any](random *rand.Rand, all ...T) T { return all[random.IntN(len(all))] }

func playJobs(t *testing.T, random *rand.Rand, total map[string]int) (faults []string) {
	// Each kill or block can count against a job that runs alone, and an outage of the dependency takes eight attempts.
	steps := []string{"deploy", "deploy", "deploy"}
	attempts := oneOf(random, 1, 3, 3, 10)
	switch attempts {
	case 3:
		steps = append(steps, oneOf(random, "kill", "block"), oneOf(random, "deploy", "block"))
	case 10:
		steps = append(steps, "outage", oneOf(random, "deploy", "kill", "block"))
	}
	random.Shuffle(len(steps), func(i, k int) { steps[i], steps[k] = steps[k], steps[i] })
	settings := []destinations.Setting{{Match: "jobs.#", MaxDeliveryAttempts: attempts, DeadLetter: "queue:///failed"}}
	ctx, stop := context.WithCancel(t.Context())
	w := &jobWorld{
		node: bubble.Start(t, server.Config{Settings: &destinations.Config{Settings: settings}}), ctx: ctx,
		queues:  []string{"jobs.a", "jobs.b"}[:1+random.IntN(2)],
		options: host.ConsumeOptions{Concurrency: oneOf(random, 1, 1, 3, 8), Credit: oneOf(random, 0, 0, 1, 8)},
		delay:   oneOf[time.Duration](random, 0, 5, 50) * time.Millisecond,
	}
	defer w.background.Wait()
	defer stop()
	backend := w.node.Connect(host.Options{})
	must(backend.Queue("failed").Consume(ctx, w.bury))
	for range 1 + random.IntN(3) {
		w.startWorker()
	}
	crashers := 0
	if attempts > 1 {
		crashers = random.IntN(3)
	}
	for _, step := range steps {
		for range 4 + random.IntN(12) {
			j := w.newJob(random, &crashers)
			must(0, backend.Queue(j.queue).Send(ctx, strconv.Itoa(j.id), host.Properties{Group: j.group}))
		}
		time.Sleep(time.Duration(random.IntN(9000)) * time.Millisecond)
		w.perform(step, random)
		total[step]++
	}
	for end := time.Now().Add(2 * time.Hour); w.unfinished() && time.Now().Before(end); {
		time.Sleep(5 * time.Second)
	}
	time.Sleep(2 * reconnectTime)
	w.mu.Lock()
	defer w.mu.Unlock()
	total["crashes"] += w.crashes
	total["jobs"] += len(w.jobs)
	for _, j := range w.jobs {
		if fault := w.judge(j); fault != "" {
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
		silently: random.IntN(3) == 0,
	}
	switch n := random.IntN(12); {
	case n == 0:
		j.kind = invalid
	case n == 1 && *crashers > 0:
		j.kind = crashing
		*crashers--
	}
	w.jobs = append(w.jobs, j)
	return j
}

func (w *jobWorld) perform(step string, random *rand.Rand) {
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
		k.crash(random.IntN(2) == 0)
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
		return fmt.Errorf("order %d: %w", j.id, host.Permanent(errors.New("it is invalid")))
	}
	j.done = true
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
	return slices.ContainsFunc(w.jobs, func(j *modelJob) bool { return !j.done && !j.dead })
}

// judge returns what is wrong with a job's fate.
func (w *jobWorld) judge(j *modelJob) string {
	switch {
	case j.kind == sound && j.dead:
		return "is a dead letter"
	case j.kind == sound && !j.done, j.kind != sound && !j.dead:
		return "is stuck or lost"
	}
	undisturbed := slices.DeleteFunc(slices.Clone(j.runs), func(r *jobRun) bool { return r.failed || r.disturbed() })
	if len(undisturbed) > 1 {
		return "ran again without a cause"
	}
	// A group keeps its order through deploys and failures, but moves on from a worker that is cut off.
	calm := !slices.ContainsFunc(w.workers, func(k *worker) bool { return len(k.outages) > 0 })
	for _, earlier := range w.jobs[:j.id] {
		sameGroup := j.group != "" && earlier.group == j.group && earlier.queue == j.queue
		if sameGroup && calm && len(earlier.runs) > 0 && j.runs[0].from.Before(earlier.runs[len(earlier.runs)-1].to) {
			return fmt.Sprint("overtook job ", earlier.id)
		}
	}
	return ""
}

// disturbed reports whether the worker died or was cut off before the node had the run's result.
func (r *jobRun) disturbed() bool {
	return slices.ContainsFunc(r.worker.outages, span{r.from, r.to.Add(ackTime)}.overlaps)
}
