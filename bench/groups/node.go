package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
)

// The queues.
const (
	consumerSerial = "consumer-serial"
	consumerAlone  = "consumer-alone"
	consumerStuck  = "consumer-stuck"
	webhookAlone   = "webhook-alone"
	webhookStuck   = "webhook-stuck"
)

const (
	stuckGroup    = "stuck"
	sendsInFlight = 128
	turnTimeout   = 2 * time.Minute
	config        = `
limits: {memory: %dMiB}
addressSettings: [{match: "#", maxDeliveryAttempts: -1}]
webhooks:`
	webhookConfig = `
  - {name: %s, from: "queue:///%[1]s", url: %q, secret: whsec_YSBzZWNyZXQgZm9yIHRoZSBiZW5jaG1hcmsgb25seQ==}`
)

// A node is a running one with its clients. The stuck group's handler never returns, and its webhook call fails.
type node struct {
	testbed.Node
	endpoint       *httptest.Server
	sender, worker *host.Runtime
	ctx            context.Context // ends with the benchmark
	stop           context.CancelFunc
	handled        chan struct{} // has an element for each message of the other group
	peakUsed       atomic.Int64  // of the memory budget
}

func newNode() *node {
	n := &node{handled: make(chan struct{}, *messages)}
	n.ctx, n.stop = context.WithCancel(context.Background())
	n.endpoint = httptest.NewServer(n)
	return n
}

func (n *node) start() error {
	binary, err := filepath.Abs(*binaryPath)
	if err != nil {
		return err
	}
	n.Args = []string{
		binary, "serve", "--no-web", "--listen", testbed.AnyPort, "--metrics", testbed.AnyPort,
		"--config", "node.yaml", "--data", "data",
	}
	n.Files = map[string]string{"node.yaml": fmt.Sprintf(config, *memory) +
		fmt.Sprintf(webhookConfig, webhookAlone, n.endpoint.URL) +
		fmt.Sprintf(webhookConfig, webhookStuck, n.endpoint.URL)}
	if err := n.Start(); err != nil {
		return err
	}
	go n.watchMemory()
	options := host.Options{Domain: "localhost", NoDirect: true}
	if n.sender, err = host.Connect(n.ctx, n.URL(), options); err != nil {
		return err
	}
	if n.worker, err = host.Connect(n.ctx, n.URL(), options); err != nil {
		return err
	}
	for queue, concurrency := range map[string]int{consumerSerial: 1, consumerAlone: 8, consumerStuck: 8} {
		_, err := n.worker.Queue(queue).Consume(n.ctx, n.handle, host.ConsumeOptions{Concurrency: concurrency})
		if err != nil {
			return err
		}
	}
	return nil
}

func (n *node) close() {
	n.stop()
	for _, r := range []*host.Runtime{n.sender, n.worker} {
		if r != nil {
			r.Close()
		}
	}
	n.Close()
	n.endpoint.Close()
}

func (n *node) handle(d *host.Delivered) error {
	if d.Group == stuckGroup {
		<-n.ctx.Done()
		return n.ctx.Err()
	}
	n.handled <- struct{}{}
	return nil
}

func (n *node) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var posted struct{ Data struct{ Group string } }
	if err := json.NewDecoder(r.Body).Decode(&posted); err != nil || posted.Data.Group == stuckGroup {
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	n.handled <- struct{}{}
}

func (n *node) send(queue, group string, count int) error {
	var senders sync.WaitGroup
	var sent atomic.Int64
	body, failures := strings.Repeat("x", *size), make([]error, sendsInFlight)
	for i := range failures {
		senders.Go(func() {
			for failures[i] == nil && sent.Add(1) <= int64(count) {
				failures[i] = n.sender.Queue(queue).Send(n.ctx, body, host.Properties{Group: group})
			}
		})
	}
	senders.Wait()
	return errors.Join(failures...)
}

// takeTurn returns how many messages of the other group are sent and handled in a second.
func (n *node) takeTurn(queue string) (float64, error) {
	start, timeout := time.Now(), time.After(turnTimeout)
	if err := n.send(queue, "other", *messages); err != nil {
		return 0, err
	}
	for handled := range *messages {
		select {
		case <-n.handled:
		case <-timeout:
			return 0, fmt.Errorf("%s delivered %d of %d messages in %v", queue, handled, *messages, turnTimeout)
		}
	}
	return float64(*messages) / time.Since(start).Seconds(), nil
}

func (n *node) watchMemory() {
	for url := n.Printed("Metrics are at "); n.ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		n.peakUsed.Store(max(n.peakUsed.Load(), usedMemory(url)))
	}
}

// usedMemory returns 0 if the node does not answer.
func usedMemory(url string) (used int64) {
	response, err := http.Get(url)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "hyroute_memory_used_bytes{") {
			bytes, _ := strconv.ParseFloat(strings.Fields(line)[1], 64)
			used += int64(bytes)
		}
	}
	return used
}
