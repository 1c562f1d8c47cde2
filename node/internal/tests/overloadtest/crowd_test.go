package overloadtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
)

const (
	roomSize      = 4
	parallelCalls = 64
)

// A crowd is many clients, and a backend that sends to their topic and queues. Messages are sent in numbered rounds.
type crowd struct {
	backend *host.Runtime
	clients []*client
	rounds  int
}

// gather connects the clients, and waits until each listens to all its sources.
func gather(t *testing.T, backend *host.Runtime, size int, connect func(index int) (*host.Runtime, error)) *crowd {
	c := &crowd{backend: backend}
	for index := range size {
		c.clients = append(c.clients, newClient(index))
	}
	t.Cleanup(func() { _ = c.forEach((*client).close) }) // a failed run may leave messages undelivered
	err := c.forEach(func(x *client) error {
		runtime, err := connect(x.index)
		if err != nil {
			return err
		}
		return x.listen(t.Context(), runtime)
	})
	if err != nil {
		t.Fatal("arrival: ", err)
	}
	return c
}

// forEach runs an action for all clients, and returns the first few errors.
func (c *crowd) forEach(action func(*client) error) error {
	failures := make([]error, len(c.clients))
	places := make(chan struct{}, parallelCalls)
	var group sync.WaitGroup
	for _, x := range c.clients {
		places <- struct{}{}
		group.Go(func() {
			failures[x.index] = action(x)
			<-places
		})
	}
	group.Wait()
	var texts []string
	for index, err := range failures {
		if err != nil {
			texts = append(texts, fmt.Sprintf("client %d: %v; %s", index, err, c.clients[index].history()))
		}
	}
	if len(texts) == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d clients:\n%s", len(texts), len(c.clients), strings.Join(texts[:min(len(texts), 3)], "\n"))
}

func (c *crowd) nextRound() int {
	c.rounds++
	return c.rounds
}

// send sends one message to every source. The members of a room take turns to write to it and to its log.
func (c *crowd) send(ctx context.Context, round int) error {
	text := strconv.Itoa(round)
	published := c.backend.Topic(topicName).Publish(ctx, text)
	return errors.Join(published, c.forEach(func(x *client) error {
		var written error
		if x.index%roomSize == round%roomSize {
			written = x.write(ctx, text)
		}
		return errors.Join(written, c.backend.Queue(x.queueName()).Send(ctx, text))
	}))
}

// checkHearing returns an error unless every client gets a new message from each of its sources within limit. It takes
// two rounds, because a member does not hear itself.
func (c *crowd) checkHearing(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for range 2 {
		round := c.nextRound()
		sent := c.send(ctx, round)
		waits := func(x *client) bool { return x.checkRound(round) != nil }
		for ctx.Err() == nil && slices.ContainsFunc(c.clients, waits) {
			time.Sleep(100 * time.Millisecond)
		}
		if err := errors.Join(sent, c.checkRound(round)); err != nil {
			return err
		}
	}
	return nil
}

func (c *crowd) checkRound(round int) error {
	return c.forEach(func(x *client) error { return x.checkRound(round) })
}
