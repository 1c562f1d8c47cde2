package main

import (
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/bench/internal/parallel"
)

const (
	defaultRoomSize = 4
	roundLimit      = 90 * time.Second
)

// A crowd is the clients of one run. Each round sends its number to every topic or room.
type crowd struct {
	plan
	site    *site
	sockets sockets
	round   int64
	delays  *delays // nil without a rate

	mu        sync.Mutex
	senders   []func(text string) error
	receivers []*receiver
	failure   error // the first that no call could return
}

// A receiver is one subscription or membership.
type receiver struct {
	last   atomic.Int64 // the round of its last message
	missed atomic.Bool  // a message did not follow the one before it
	told   *atomic.Bool // its client was told of a gap
	delays *delays
}

func (r *receiver) receive(text string) {
	if r.delays != nil {
		r.delays.record(text)
		return
	}
	round, _ := strconv.ParseInt(text, 10, 64)
	if round != r.last.Load()+1 {
		r.missed.Store(true)
	}
	r.last.Store(round)
}

func newCrowd(p plan, s *site) *crowd {
	c := &crowd{plan: p, site: s}
	if p.rate > 0 {
		c.delays = new(delays)
	}
	return c
}

// channel returns the name of a client's topic or room, and whether that client is the first to use it.
func (c *crowd) channel(client, index int) (name string, first bool) {
	switch c.job {
	case "topic":
		return fmt.Sprint("news.", index), client == 0
	case "inbox":
		return fmt.Sprint("user.", client, ".", index), true
	}
	return fmt.Sprint("team.", client/c.roomSize, ".", index), client%c.roomSize == 0
}

func (c *crowd) addSender(send func(text string) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.senders = append(c.senders, send)
}

func (c *crowd) addReceiver(told *atomic.Bool) *receiver {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := &receiver{told: told, delays: c.delays}
	c.receivers = append(c.receivers, r)
	return r
}

func (c *crowd) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failure == nil {
		c.failure = err
	}
}

func (c *crowd) err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failure
}

func (c *crowd) count(matches func(*receiver) bool) (n int) {
	for _, r := range c.receivers {
		if matches(r) {
			n++
		}
	}
	return n
}

// send begins a round.
func (c *crowd) send() error {
	c.round++
	return parallel.Each(len(c.senders), func(i int) error { return c.senders[i](strconv.FormatInt(c.round, 10)) })
}

// await waits until all receivers have the message of the current round.
func (c *crowd) await(limit time.Duration) error {
	end := time.Now().Add(limit)
	for {
		behind := c.count(func(r *receiver) bool { return r.last.Load() < c.round })
		if behind == 0 {
			return c.err()
		}
		if time.Now().After(end) {
			return errors.Join(fmt.Errorf("%d receivers lack message %d", behind, c.round), c.err())
		}
		time.Sleep(20 * time.Millisecond)
	}
}
