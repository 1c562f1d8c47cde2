// Package deploytest deploys backends in both languages, on a node and on a cluster.
package deploytest

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// workTime is how long work goes on after the drain has begun. It outlasts a drain that does not wait for it.
const workTime = 4 * time.Second

// A stage has the backends of one language.
type stage struct {
	urls    []string
	command func(string, spec)

	mu   sync.Mutex
	told map[string][]string // by run
}

func (s *stage) tell(id, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.told[id] = append(s.told[id], text)
}

func (s *stage) toldBy(run spec) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.told[run.ID])
}

// A deploy is one subtest, with a client of its own.
type deploy struct {
	*stage
	t      *testing.T
	client *host.Runtime
	calls  sync.WaitGroup
}

// start returns a run of the deploy's backend with this number. On a cluster, the runs use different members.
func (d *deploy) start(run, backend, next int) spec {
	_, subtest, _ := strings.Cut(d.t.Name(), "/")
	name := func(n int) string { return fmt.Sprint(strings.ReplaceAll(subtest, "/", "-"), n) }
	s := spec{
		ID: fmt.Sprint(name(backend), "/", run), URL: d.urls[(run+backend+1)%len(d.urls)],
		Name: name(backend), Next: name(next), Client: d.client.Address(),
	}
	d.command("start", s)
	return s
}

func (d *deploy) await(run spec, text string) {
	d.t.Helper()
	testbed.Eventually(d.t, run.ID+" tells "+text, func() bool {
		return slices.ContainsFunc(d.toldBy(run), func(told string) bool { return strings.HasPrefix(told, text) })
	})
}

func (d *deploy) want(run spec, texts ...string) {
	d.t.Helper()
	if told := d.toldBy(run); !slices.Equal(slices.Sorted(slices.Values(told)), slices.Sorted(slices.Values(texts))) {
		d.t.Errorf("%s told %q, want %q", run.ID, told, texts)
	}
}

// give hands a backend one piece of work, which must succeed.
func (d *deploy) give(kind string, to spec, text string) {
	d.calls.Go(func() {
		ctx, me, address := d.t.Context(), d.client, "hyperty://localhost/"+to.Name
		result := "done"
		var err error
		switch kind {
		case "listener":
			var answer *host.Message
			draft := host.Draft{To: address, Value: text, AnswerWithin: time.Minute}
			if answer, err = me.PostRequest(draft).Response(ctx); err == nil {
				result = answer.Text()
			}
		case "request":
			var answer *host.Delivered
			if answer, err = me.Queue(to.Name+".jobs").Request(ctx, text); err == nil {
				result = answer.Text()
			}
		case "job":
			err = me.Queue(to.Name+".jobs").Send(ctx, text)
		case "subscription":
			err = me.Topic(to.Name+".news").Publish(ctx, text)
		case "stream":
			_, err = me.SendStream(ctx, address, strings.NewReader("content"), host.StreamOptions{Name: text})
		}
		if err != nil || result != "done" {
			d.t.Errorf("%s %q: %s, %v", kind, text, result, err)
		}
	})
}

// drain drains the runs together, and lets their work finish only after workTime. meanwhile runs halfway.
func (d *deploy) drain(meanwhile, finish func(), runs ...spec) {
	for _, run := range runs {
		d.command("drain", run)
	}
	time.Sleep(workTime / 2)
	meanwhile()
	time.Sleep(workTime / 2)
	for _, run := range runs {
		if slices.Contains(d.toldBy(run), "drained") {
			d.t.Errorf("%s did not wait for its work", run.ID)
		}
		d.command("finish", run)
	}
	finish()
	for _, run := range runs {
		d.await(run, "drained")
	}
}

// finishes checks that a drain waits for one kind of work, and leaves all later work to the next run.
func finishes(kind string) func(*deploy) {
	return func(d *deploy) {
		old := d.start(0, 0, 0)
		d.await(old, "ready")
		d.give(kind, old, "running")
		d.await(old, "running")
		later := []string{"listener", "request", "job", "stream"}
		want := append([]string{"ready"}, later...)
		if kind == "job" {
			d.give(kind, old, "prefetched")
			d.calls.Wait()
			want = append(want, "prefetched")
		}
		var next spec
		d.drain(func() {
			for _, kind := range later {
				d.give(kind, old, kind)
			}
			d.give("subscription", old, "subscription")
		}, func() {
			next = d.start(1, 0, 0)
			d.await(next, "ready")
			d.command("finish", next)
		}, old)
		for _, text := range want {
			d.await(next, text)
		}
		d.calls.Wait()
		d.want(old, "ready", "running", "drained")
		d.want(next, want...)
	}
}

// finishesOwn checks that a drain waits for a call that the backend makes outside all handlers.
func finishesOwn(call, result string) func(*deploy) {
	return func(d *deploy) {
		old := d.start(0, 0, 0)
		arrived, proceed := make(chan struct{}), make(chan struct{})
		hold := func() {
			close(arrived)
			<-proceed
		}
		d.client.HandleStreams(func(stream *host.IncomingStream) error {
			hold()
			return errorOf(io.ReadAll(stream))
		})
		testbed.Check(d.t, errorOf(d.client.Queue(old.Name+".client").Consume(d.t.Context(), func(m *host.Delivered) error {
			hold()
			return m.Reply("done")
		})))
		d.await(old, "ready")
		d.command(call, old)
		<-arrived
		d.drain(func() {}, func() { close(proceed) }, old)
		d.want(old, "ready", result, "drained")
	}
}

// ring drains backends that each ask the next one, in the given ways. Each new run starts only after its old one.
func ring(kind string, ways ...string) func(*deploy) {
	return func(d *deploy) {
		var old []spec
		for i := range ways {
			old = append(old, d.start(0, i, (i+1)%len(ways)))
		}
		for i, run := range old {
			d.await(run, "ready")
			d.give(kind, run, ways[i])
			d.await(run, ways[i])
		}
		next := make([]spec, len(old))
		d.drain(func() {}, func() {
			testbed.Eventually(d.t, "all are replaced", func() bool {
				for i, run := range old {
					if next[i].ID == "" && slices.Contains(d.toldBy(run), "drained") {
						next[i] = d.start(1, i, 0)
					}
				}
				return !slices.Contains(next, spec{})
			})
		}, old...)
		d.calls.Wait()
		for i, run := range old {
			d.await(next[i], "ready")
			d.want(run, "ready", ways[i], "drained")
			d.want(next[i], "ready")
		}
	}
}

func TestADeployFailsNothingAndRepeatsNothing(t *testing.T) {
	tier.Integration(t)
	scenarios := map[string]func(*deploy){
		"listener":      finishes("listener"),
		"job":           finishes("job"),
		"subscription":  finishes("subscription"),
		"request":       finishes("request"),
		"stream":        finishes("stream"),
		"own-stream":    finishesOwn("upload", "uploaded"),
		"own-request":   finishesOwn("ask", "answered"),
		"pair-by-name":  ring("listener", "name", "name"),
		"pair-by-queue": ring("request", "queue", "queue"),
		"ring-by-name":  ring("listener", "name", "name", "name"),
		"ring-mixed":    ring("request", "queue", "name", "queue"),
	}
	// The subtests mostly wait, so all run at once, whatever -parallel says.
	var subtests sync.WaitGroup
	for place, size := range map[string]int{"node": 1, "cluster": 3} {
		urls := testbed.Current().StartCluster(t, size).URLs()
		for name, begin := range map[string]language{"go": inGo, "js": inJavaScript} {
			s := &stage{urls: urls, told: map[string][]string{}}
			s.command = begin(t, s.tell)
			for scenario, run := range scenarios {
				subtests.Go(func() {
					t.Run(place+"/"+name+"/"+scenario, func(t *testing.T) {
						client, err := host.Connect(t.Context(), urls[0], host.Options{NoDirect: true})
						testbed.Check(t, err)
						d := &deploy{stage: s, t: t, client: client}
						t.Cleanup(d.calls.Wait)
						defer client.Close()
						run(d)
					})
				})
			}
		}
	}
	subtests.Wait()
}
