package main

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
)

const (
	busySize  = 200
	asideRate = 10
)

// delays records how late the messages of a steady load arrive. Each has the time at which it was due.
type delays struct {
	mu  sync.Mutex
	all []time.Duration
}

func (d *delays) record(text string) {
	stamp, _, _ := strings.Cut(text, " ")
	due, _ := strconv.ParseInt(stamp, 10, 64)
	delay := time.Since(time.Unix(0, due))
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = append(d.all, delay)
}

func (d *delays) count() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.all)
}

func (d *delays) String() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.all) == 0 {
		return "no message"
	}
	slices.Sort(d.all)
	at := func(percent int) float64 { return d.all[(len(d.all)-1)*percent/100].Seconds() * 1000 }
	return fmt.Sprintf("median %.1f ms, 99th percentile %.0f ms", at(50), at(99))
}

func messagesAt(rate int) int { return max(int(busyTime.Seconds()*float64(rate)), 1) }

// sendSteadily does not wait for answers, so a slow server gets no less load.
func (c *crowd) sendSteadily(send func(string) error, rate int, start time.Time) {
	for n := range messagesAt(rate) {
		due := start.Add(time.Duration(n) * time.Second / time.Duration(rate))
		time.Sleep(time.Until(due))
		go func() { c.fail(send(fmt.Sprintf("%-*d", busySize, due.UnixNano()))) }()
	}
}

// measureBusy has every sender keep up the plan's rate.
func measureBusy(ctx context.Context, c *crowd) error {
	var aside delays
	sendAside, err := openAside(ctx, c, &aside)
	if err != nil {
		return err
	}
	runtime.GC()
	time.Sleep(settleTime / 4)
	before := c.site.cpu()
	began := time.Now()
	go c.sendSteadily(sendAside, asideRate, began)
	for i, send := range c.senders {
		offset := time.Duration(i) * time.Second / time.Duration(c.rate*len(c.senders))
		go c.sendSteadily(send, c.rate, began.Add(offset))
	}
	want := messagesAt(c.rate) * len(c.receivers)
	for c.delays.count() < want && c.err() == nil && time.Since(began) < *busyTime+roundLimit {
		time.Sleep(20 * time.Millisecond)
	}
	used := c.site.cpu() - before
	fmt.Printf("  delivery: %.1f us; %v\n", float64(used.Microseconds())/float64(want), c.delays)
	if !c.has("centrifugo") {
		fmt.Printf("  unrelated topic: %v\n", &aside)
	}
	if got := c.delays.count(); got != want {
		c.fail(fmt.Errorf("%d deliveries, want %d", got, want))
	}
	return c.err()
}

// openAside subscribes to a topic that has nothing to do with the load, and returns how to publish to it.
func openAside(ctx context.Context, c *crowd, aside *delays) (send func(string) error, err error) {
	if c.has("centrifugo") {
		return func(string) error { return nil }, nil
	}
	me, err := host.Connect(ctx, "ws://"+c.site.addresses[0]+"/ws", host.Options{NoDirect: true})
	if err != nil {
		return nil, err
	}
	_, err = me.Topic("aside").Subscribe(ctx, func(m *host.Delivered) error {
		aside.record(m.Text())
		return nil
	})
	return func(text string) error { return me.Topic("aside").Publish(ctx, text) }, err
}
