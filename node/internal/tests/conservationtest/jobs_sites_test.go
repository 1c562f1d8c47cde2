package conservationtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/remote"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

// A virtualSite has a node without storage and Go workers, in virtual time.
type virtualSite struct {
	t    *testing.T
	node *bubble.Node
}

func (s *virtualSite) start(attempts int) *host.Runtime {
	settings := []destinations.Setting{{Match: "jobs.#", MaxDeliveryAttempts: attempts, DeadLetter: "queue:///failed"}}
	s.node = bubble.Start(s.t, server.Config{Settings: &destinations.Config{Settings: settings}})
	return s.node.Connect(host.Options{})
}

func (s *virtualSite) launch(k *worker) {
	k.useRouter(s.node.StartRouter())
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if k.pause() > 0 {
			return nil, errors.New("the worker does not run")
		}
		return s.node.Network.Dial(ctx, network, address)
	}
	k.consume(s.node.ConnectThrough(k.router, host.Options{Dial: dial}))
}

func (s *virtualSite) restart() { s.t.Fatal("a node with storage cannot run in virtual time") }

// The same promises hold while a durable node is killed, and two of three workers are JavaScript programs.
func TestJobsOutlastRestartsWithWorkersOfBothLanguages(t *testing.T) {
	tier.Integration(t)
	log.SetOutput(io.Discard) // the workers' warnings
	defer log.SetOutput(os.Stderr)
	scripts := startScripts(t)
	var mu sync.Mutex
	total := map[string]int{}
	var seeds sync.WaitGroup
	places := make(chan struct{}, timeouts.Concurrency(24)) // a seed mostly waits
	for seed := range tier.EachSeed(8) {
		places <- struct{}{}
		seeds.Go(func() {
			defer func() { <-places }()
			t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
				counts := map[string]int{}
				w := &jobWorld{site: &realSite{t: t, scripts: scripts}, realTime: true}
				w.ackTime = timeouts.Scale(3 * time.Second)
				for _, fault := range w.play(t.Context(), rand.New(rand.NewPCG(seed, 1)), counts) {
					t.Error(fault)
				}
				mu.Lock()
				defer mu.Unlock()
				for name, n := range counts {
					total[name] += n
				}
			})
		})
	}
	seeds.Wait()
	t.Log(total)
}

// A realSite has a durable node in a process of its own.
type realSite struct {
	t        *testing.T
	scripts  *scripts
	node     *node
	url      string
	settings string
	launched atomic.Int32
}

func (s *realSite) start(attempts int) *host.Runtime {
	s.node = newNode(s.t, true)
	s.url = "ws://" + s.node.ports[0] + "/ws"
	s.settings = fmt.Sprintf("  - {match: 'jobs.#', maxDeliveryAttempts: %d, deadLetter: 'queue:///failed'}", attempts)
	must(0, s.node.start("256MiB", s.settings))
	return s.connect(s.url)
}

func (s *realSite) connect(url string) *host.Runtime {
	r := must(host.Connect(s.t.Context(), url, host.Options{NoDirect: true, Domain: "localhost"}))
	s.t.Cleanup(func() { r.Close() })
	return r
}

func (s *realSite) launch(k *worker) {
	k.useRouter(testbed.StartRouter(s.t, s.url))
	if s.launched.Add(1)%3 == 0 {
		k.consume(s.connect(k.router.URL))
	} else {
		s.t.Cleanup(s.scripts.launch(k))
	}
}

func (s *realSite) restart() {
	s.node.Kill()
	must(0, s.node.start("256MiB", s.settings))
}

// scripts runs JavaScript workers in one process, whose handlers ask the model what to do; see jobs_worker.mjs.
type scripts struct {
	process *remote.Process
	last    atomic.Int64
	workers sync.Map // of *worker, by number
}

func startScripts(t *testing.T) *scripts {
	s := &scripts{}
	program := exec.Command("node", "jobs_worker.mjs", testbed.Current().Path("web/dist"))
	s.process = must(remote.Start(program, func(event []byte) {
		var run scriptRun
		must(0, json.Unmarshal(event, &run))
		go s.handle(run)
	}, struct{ io.Writer }{os.Stderr})) // Node.js would make the file itself non-blocking
	t.Cleanup(s.process.Kill)
	return s
}

// A scriptRun is a call of a JavaScript handler, and what it is to do.
type scriptRun struct {
	Worker int64  `json:"worker"`
	Run    int64  `json:"run"`
	Job    string `json:"job"`

	Answer    string `json:"answer"`
	Error     string `json:"error"`
	Permanent bool   `json:"permanent"`
}

func (s *scripts) launch(k *worker) (end func()) {
	w, number := k.world, s.last.Add(1)
	s.workers.Store(number, k)
	options := map[string]int{"concurrency": w.options.Concurrency}
	if w.options.Credit > 0 {
		options["credit"] = w.options.Credit
	}
	// These fail only if the process has ended, and the jobs are then stuck.
	_ = s.process.Post("start", number, k.router.URL, w.queues, options)
	k.retire = func() { _ = s.process.Post("retire", number) }
	return func() {
		s.workers.Delete(number)
		_ = s.process.Post("end", number)
	}
}

func (s *scripts) handle(run scriptRun) {
	if k, ok := s.workers.Load(run.Worker); ok {
		answer, err := k.(*worker).handle(run.Job, func(answer string) { _ = s.process.Post("reply", run.Run, answer) })
		run.Answer = answer
		if err != nil {
			run.Error = err.Error()
			run.Permanent = errors.Is(err, errInvalid)
		}
	}
	_ = s.process.Post("finish", run)
}
