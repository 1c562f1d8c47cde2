package main

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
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
		go func() { c.fail(send(fmt.Sprintf("%-*d", *busySize, due.UnixNano()))) }()
	}
}

func (c *crowd) awaitDeliveries(want int, start time.Time) {
	for c.delays.count() < want && c.err() == nil && time.Since(start) < *busyTime+roundLimit {
		time.Sleep(20 * time.Millisecond)
	}
	if got := c.delays.count(); got != want {
		c.fail(fmt.Errorf("%d deliveries, want %d", got, want))
	}
}

// measureBusy has every sender keep up the plan's rate.
func measureBusy(c *crowd) error {
	runtime.GC()
	start := time.Now().Add(settleTime / 4)
	awaitUnrelated := func() error { return nil }
	if !c.has("centrifugo") {
		child, err := startUnrelated(c.site.addresses[0], start)
		if err != nil {
			return err
		}
		awaitUnrelated = child.Wait
	}
	time.Sleep(time.Until(start))
	before := c.site.cpu()
	readBefore := c.site.bytesRead()
	for i, send := range c.senders {
		offset := time.Duration(i) * time.Second / time.Duration(c.rate*len(c.senders))
		go c.sendSteadily(send, c.rate, start.Add(offset))
	}
	want := messagesAt(c.rate) * len(c.receivers)
	c.awaitDeliveries(want, start)
	used := c.site.cpu() - before
	c.fail(awaitUnrelated())
	fmt.Printf("  delivery: %.1f us; %v\n", float64(used.Microseconds())/float64(want), c.delays)
	if c.has("cluster") {
		perMessage := (c.site.bytesRead() - readBefore) / int64(messagesAt(c.rate)*len(c.senders))
		fmt.Printf("  the nodes read %d bytes for each message\n", perMessage)
	}
	return c.err()
}
