package damagetest

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A site is a set of nodes under a load that goes on through their faults.
type site struct {
	t     *testing.T
	nodes []*node

	serial    atomic.Int64
	mu        sync.Mutex // guards confirmed under load
	confirmed workload
}

func newSite(t *testing.T, nodes []*node) *site {
	return &site{t: t, nodes: nodes, confirmed: workload{logs: map[string][]string{}}}
}

// pause picks the moment of a fault.
func pause(random *rand.Rand, limit time.Duration) {
	time.Sleep(time.Duration(random.Int64N(int64(limit))))
}

// startLoad sends messages that stay, messages that are acknowledged so that the journal is compacted, and large log
// entries that are offloaded. Each sender rests between two requests.
func (s *site) startLoad(n *node, rest time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var group sync.WaitGroup
	repeat := func(step func(label string)) {
		group.Go(func() {
			for ctx.Err() == nil {
				step(fmt.Sprint("load-", s.serial.Add(1)))
				time.Sleep(rest)
			}
		})
	}
	repeat(func(string) { consume(ctx, n, "churn") })
	for range 4 {
		repeat(func(string) { post(ctx, n, "queues/churn", strings.Repeat(".", 24<<10)) })
		repeat(func(label string) {
			stored := post(ctx, n, "queues/orders", label)
			s.mu.Lock()
			defer s.mu.Unlock()
			if stored {
				s.confirmed.queued = append(s.confirmed.queued, label)
			}
		})
	}
	repeat(func(label string) {
		label += "-large"
		stored := post(ctx, n, "logs/"+label, entryText(label))
		s.mu.Lock()
		defer s.mu.Unlock()
		if stored {
			s.confirmed.logs[label] = []string{label}
		}
	})
	return func() {
		cancel()
		group.Wait()
	}
}

// post reports whether the node has confirmed a request. Unlike call, it tries once.
func post(ctx context.Context, n *node, path, text string) bool {
	status, _ := request(ctx, n, "POST", path, text)
	return status == http.StatusOK
}

// request returns status 0 if there was no answer.
func request(ctx context.Context, n *node, method, path, text string) (status int, body string) {
	sent, err := http.NewRequestWithContext(ctx, method, "http://"+n.http+"/api/v1/"+path, strings.NewReader(text))
	if err != nil {
		return 0, ""
	}
	sent.Header.Set("Content-Type", "text/plain")
	response, err := client.Do(sent)
	if err != nil {
		return 0, ""
	}
	defer response.Body.Close()
	content, _ := io.ReadAll(response.Body) // the status alone is a confirmation
	return response.StatusCode, string(content)
}

// consume discards a queue's messages until ctx or the connection ends.
func consume(ctx context.Context, n *node, queue string) {
	conn, err := net.Dial("tcp", n.stomp)
	if err != nil {
		return
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	fmt.Fprint(conn, "CONNECT\naccept-version:1.2\nhost:localhost\n\n\x00",
		"SUBSCRIBE\nid:1\ndestination:/queue/"+queue+"\n\n\x00")
	_, _ = io.Copy(io.Discard, conn) // any end will do
}

// expectConfirmed allows further messages, since a fault can come between a write and its confirmation.
func (s *site) expectConfirmed(n *node) {
	w := &s.confirmed
	w.send(n) // marks the end
	var bodies []string
	eventually(s.t, "the queue can be read", func() bool {
		var err error
		bodies, err = w.readQueue(n)
		return err == nil
	})
	slices.Sort(bodies)
	for _, label := range w.queued {
		if _, found := slices.BinarySearch(bodies, label); !found {
			s.t.Fatalf("the confirmed message %s is lost", label)
		}
	}
	w.expectLogs(n, w.rooms())
}
