package outagetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/node/server"
)

// The texts that are sent before, during and after the outage. A cell describes the second.
const before, during, after = "before", "during", "after"

// A run plays one cell, and records what its two clients see.
type run struct {
	t                *testing.T
	sender, receiver *host.Runtime
	failure          error       // of the send during the outage
	hangs            atomic.Bool // the handlers that begin now never return

	mu       sync.Mutex
	arrivals map[string]int
	warnings []string
}

func play(t *testing.T, w way, o outage) *run {
	config := server.Config{Listen: "127.0.0.1:8080"}
	if o.restart {
		config.DataDir = t.TempDir()
	}
	node := bubble.Start(t, config)
	receiver, router := node.ConnectRouted(host.Options{Key: testclient.Must(identity.New())})
	r := &run{t: t, sender: node.Connect(host.Options{}), receiver: receiver, arrivals: map[string]int{}}
	r.watchMissed()
	send := w.open(r)
	r.sendUntilReceived(send, before)

	router.PointAt("ws://127.0.0.1:1/ws") // nothing listens there on the in-memory network
	router.Cut()
	sent := make(chan struct{})
	go func() {
		r.failure = send(during)
		close(sent)
	}()
	if !w.awaitsReceiver {
		<-sent
	}
	time.Sleep(o.lasts)
	if o.restart {
		r.stop(node)
		node = bubble.StartOn(t, node.Network, config)
		// The clients close first, or they would wait for the node.
		t.Cleanup(func() { r.sender.Close() })
		t.Cleanup(func() { r.receiver.Close() })
	}
	if r.count(during) > 0 {
		t.Fatal("the receiver was not offline")
	}
	router.PointAt(node.URL())
	<-sent
	r.sendUntilReceived(send, after)
	return r
}

// stop stops the node, and waits until the sender knows. A send to a publish address fails if it meets the socket while
// that closes.
func (r *run) stop(node *bubble.Node) {
	ctx, cancel := context.WithCancel(r.t.Context())
	defer cancel()
	events := r.sender.Events(ctx)
	node.Close()
	for event := range events {
		if change, ok := event.(host.NodeChanged); ok && change.Status == "disconnected" {
			return
		}
	}
}

// sendUntilReceived repeats a text, because some ways lose it until the receiver has subscribed.
func (r *run) sendUntilReceived(send sendFunc, text string) {
	testbed.Eventually(r.t, "the receiver gets the text "+text, func() bool {
		testbed.Check(r.t, send(text))
		time.Sleep(200 * time.Millisecond)
		return r.count(text) > 0
	})
}

func (r *run) watchMissed() {
	events := r.receiver.Events(r.t.Context())
	go func() {
		for event := range events {
			if _, ok := event.(host.Missed); ok {
				r.warn("missed")
			}
		}
	}()
}

func (r *run) wasWarned() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.warnings) > 0
}

func (r *run) receive(text string) {
	if r.hangs.Load() {
		<-r.t.Context().Done()
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.arrivals[text]++
}

func (r *run) count(text string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.arrivals[text]
}

func (r *run) warn(code string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Contains(r.warnings, code) {
		r.warnings = append(r.warnings, code)
	}
}

// outcome describes the run in the words of the table.
func (r *run) outcome() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var parts []string
	if failure, ok := errors.AsType[*host.Error](r.failure); ok {
		parts = append(parts, fmt.Sprintf("Fails with `%s`", failure.Code))
	} else {
		testbed.Check(r.t, r.failure)
	}
	for range r.arrivals[during] {
		parts = append(parts, "Arrives")
	}
	if len(parts) == 0 {
		parts = append(parts, "Lost")
	}
	for _, code := range r.warnings {
		parts = append(parts, "with `"+code+"`")
	}
	return strings.Join(parts, ", ")
}
