package spreadtest

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/testbed"
)

const (
	publishPause  = 5 * time.Millisecond
	retainedTopic = "state"
)

var topics = []string{"news.a", "news.b", "news.b.deep", "other", retainedTopic}

// A message is its number, which also decides its topic and its header.
func topicOf(n int) string { return topics[n%len(topics)] }
func isEven(n int) bool    { return n%2 == 0 }

// A publisher publishes one message after the other.
type publisher struct {
	t    *testing.T
	stop func()

	mu       sync.Mutex
	outcomes []error // by number
}

func startPublisher(t *testing.T, me *host.Runtime) *publisher {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	p := &publisher{t: t}
	p.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(p.stop)
	running.Go(func() {
		for n := 0; sleep.For(ctx, publishPause) == nil; n++ {
			properties := host.Properties{Values: map[string]any{"even": isEven(n)}}
			properties.Retain = topicOf(n) == retainedTopic
			err := me.Topic(topicOf(n)).Publish(t.Context(), n, properties)
			p.mu.Lock()
			p.outcomes = append(p.outcomes, err)
			p.mu.Unlock()
		}
	})
	return p
}

// finished returns how many publishes have returned. The next may be under way.
func (p *publisher) finished() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.outcomes)
}

func (p *publisher) confirmed(n int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return n < len(p.outcomes) && p.outcomes[n] == nil
}

func (p *publisher) awaitMore(count int) {
	p.t.Helper()
	goal := p.finished() + count
	testbed.Eventually(p.t, "more messages are published", func() bool { return p.finished() >= goal })
}
