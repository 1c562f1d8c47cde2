package memorytest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// An audience is a way to wait for messages. listen returns when the node has admitted the receiver.
type audience struct {
	route     string // of the HTTP API, for sending to it
	groupSize int    // clients that share a name
	listen    func(ctx context.Context, r *host.Runtime, name string, received func()) error
}

var audiences = map[string]audience{
	"subscribers": {"topics/%s", 1 << 20, subscribe},
	"members":     {"rooms/%s/broadcast", 20, join},
	"followers":   {"logs/%s", 20, follow},
}

func subscribe(ctx context.Context, r *host.Runtime, name string, received func()) error {
	_, err := r.Topic(name).Subscribe(context.WithoutCancel(ctx), func(*host.Delivered) error {
		received()
		return nil
	})
	return err
}

func join(ctx context.Context, r *host.Runtime, name string, received func()) error {
	room, err := r.Join(ctx, name, host.JoinOptions{})
	if err != nil {
		return err
	}
	go func() {
		for event := range room.Events(context.Background()) {
			if _, ok := event.(*host.RoomMessage); ok {
				received()
			}
		}
	}()
	return nil
}

func follow(ctx context.Context, r *host.Runtime, name string, received func()) error {
	room, err := r.Join(ctx, name, host.JoinOptions{})
	if err != nil {
		return err
	}
	log, err := room.OpenLog(ctx, host.RoomLogOptions{})
	if err != nil {
		return err
	}
	waiting, caughtUp := context.WithCancel(ctx)
	go func() {
		defer caughtUp()
		for item, err := range log.Read(context.Background(), host.RoomLogReadOptions{}) {
			switch {
			case err != nil:
				return
			case item.Type == host.LogCurrent:
				caughtUp()
			case item.Type == host.LogEntry:
				received()
			}
		}
	}()
	<-waiting.Done()
	return ctx.Err()
}

// An idleCrowd is the clients that a node took before it refused one.
type idleCrowd struct {
	mu       sync.Mutex
	runtimes []*host.Runtime
	names    map[string]bool
	received []*atomic.Int64 // for each admitted receiver
}

func (s *site) nativeAddress() string { return s.Ports[len(protocols)-1] }

func (s *site) connectRuntime(ctx context.Context) (*host.Runtime, error) {
	return host.Connect(ctx, "ws://"+s.nativeAddress()+"/ws", host.Options{NoDirect: true, Domain: "localhost"})
}

// metric returns the sum of the node's samples that begin with one of the prefixes.
func (s *site) metric(prefixes ...string) (sum float64) {
	response, err := http.Get("http://" + s.Ports[len(protocols)] + "/metrics")
	testbed.Check(s.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	testbed.Check(s.t, err)
	for line := range strings.SplitSeq(string(text), "\n") {
		for _, prefix := range prefixes {
			if strings.HasPrefix(line, "hyroute_"+prefix) {
				value, _ := strconv.ParseFloat(line[strings.LastIndex(line, " ")+1:], 64)
				sum += value
			}
		}
	}
	return sum
}

// post repeats a call while the node asks for patience, as it may while earlier messages are under way.
func (s *site) post(path, text string) {
	s.await("an answer to POST "+path, func() bool {
		response, err := http.Post("http://"+s.nativeAddress()+"/api/v1/"+path, "text/plain", strings.NewReader(text))
		testbed.Check(s.t, err)
		defer response.Body.Close()
		answer, _ := io.ReadAll(response.Body)
		if response.StatusCode >= 300 && !strings.Contains(string(answer), "memory") {
			s.t.Fatalf("POST %s: %s", path, answer)
		}
		return response.StatusCode < 300
	})
}

// fill adds clients with so many receivers each until the node refuses something. It watches the node's count of
// refusals, because clients repeat some refused requests in silence.
func (s *site) fill(a audience, prefix string, each int) *idleCrowd {
	refusals := func() float64 { return s.metric("memory_refusals_total", "limit_refusals_total") }
	before := refusals()
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	crowd := &idleCrowd{names: map[string]bool{}}
	var clients atomic.Int64
	var group sync.WaitGroup
	for range 2 {
		group.Go(func() {
			for err := error(nil); err == nil; {
				err = crowd.add(ctx, s, a, fmt.Sprint(prefix, int(clients.Add(1))/a.groupSize), each)
			}
			cancel()
		})
	}
	for ctx.Err() == nil && refusals() == before {
		_ = sleep.For(ctx, 200*time.Millisecond)
	}
	cancel()
	group.Wait()
	if refusals() == before {
		s.t.Fatal("a client failed before the node was full")
	}
	return crowd
}

func (c *idleCrowd) add(ctx context.Context, s *site, a audience, prefix string, each int) error {
	r, err := s.connectRuntime(ctx)
	if err != nil {
		return err
	}
	c.mu.Lock()
	c.runtimes = append(c.runtimes, r)
	c.mu.Unlock()
	if err := r.Ready(ctx); err != nil {
		return err
	}
	for i := range each {
		name, count := fmt.Sprint(prefix, ".", i), new(atomic.Int64)
		if err := a.listen(ctx, r, name, func() { count.Add(1) }); err != nil {
			return err
		}
		c.mu.Lock()
		c.names[name] = true
		c.received = append(c.received, count)
		c.mu.Unlock()
	}
	return nil
}

// serve sends each receiver small messages, and one that is large enough for the lanes of bulk data.
func (s *site) serve(a audience, crowd *idleCrowd) {
	for round, size := range []int{10, 8000, 10} {
		for name := range crowd.names {
			s.post(fmt.Sprintf(a.route, name), strings.Repeat("x", size))
		}
		for _, count := range crowd.received {
			s.await(fmt.Sprint("message ", round+1), func() bool { return count.Load() == int64(round+1) })
		}
	}
}

func (s *site) await(what string, met func() bool) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), timeouts.Long)
	defer cancel()
	testbed.Check(s.t, s.Await(ctx, what, met))
}

func (s *site) useQueue(worker *host.Runtime, name string) {
	var done atomic.Bool
	testbed.Check(s.t, worker.Queue(name).Send(s.t.Context(), "job"))
	_, err := worker.Queue(name).Consume(s.t.Context(), func(*host.Delivered) error {
		done.Store(true)
		return nil
	})
	testbed.Check(s.t, err)
	s.await("the job", done.Load)
}

func (c *idleCrowd) leave() { inParallel(len(c.runtimes), func(i int) { c.runtimes[i].Close() }) }

func TestAFullNodeServesIdleClientsAndRecovers(t *testing.T) {
	tier.Integration(t)
	config := "{api: true, limits: {memory: 4MiB}}"
	receivers := []int{8}
	if tier.IsLong() {
		config = "{api: true}"
		receivers = []int{8, 1} // the budget refuses the first kind, and the memory for connections the second
	}
	for name, a := range audiences {
		for _, each := range receivers {
			t.Run(fmt.Sprint(name, "/", each), func(t *testing.T) { fillTwice(newSite(t, 256, false, config), a, each) })
		}
	}
}

func fillTwice(s *site, a audience, each int) {
	worker, err := s.connectRuntime(s.t.Context())
	testbed.Check(s.t, err)
	defer worker.Close()
	var admitted []int
	for _, prefix := range []string{"first", "second"} {
		s.post("topics/start", "") // opens the connection before the node is full
		crowd := s.fill(a, prefix, each)
		defer crowd.leave()
		admitted = append(admitted, len(crowd.received))
		s.serve(a, crowd)
		s.useQueue(worker, prefix)
		crowd.leave()
		s.await("the crowd's end", func() bool { return s.metric(`memory_used_bytes{kind="subscriptions"}`) < 10_000 })
		s.awaitEmpty()
	}
	s.t.Logf("%d receivers were admitted, and then %d", admitted[0], admitted[1])
	if admitted[0] == 0 || admitted[1] < admitted[0]*9/10 {
		s.t.Error("the first crowd has left the node with less room")
	}
	s.checkPeak(256)
}
