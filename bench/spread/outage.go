//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"runtime"
	"strings"
	"time"

	"github.com/hyroute/hyroute/bench/internal/parallel"
)

var (
	outageClients = flag.Int("outage-clients", 5000, "subscribers of the topic")
	outageRate    = flag.Float64("outage-rate", 20, "messages a second")
	outageTime    = flag.Duration("outage-time", time.Minute, "how long the subscribers have no sockets")
	outageMargin  = flag.Duration("outage-margin", 2*time.Second, "traffic before the cut and after the catching up")
	outageMemory  = flag.String("outage-memory", "410MiB", "limits.memory of each node; 1 GiB gives it 410MiB")
)

// leastLoad is the share of the outage's messages that must be published, or the run would prove too little.
const leastLoad = 0.9

// An ordeal is one outage of all subscribers, and what was seen of it.
type ordeal struct {
	crowd   *crowd
	feed    *feed
	length  time.Duration // longer than planned if a member's restart was
	backlog int           // messages that were published meanwhile
	catchUp time.Duration
	behind  int // subscribers that did not catch up in time
	peaks   reading
}

func outage(ctx context.Context, size int) error {
	progress("outage: hyroute on %d", size)
	return withCrowd(ctx, currentSubject(), layout{size: size, cluster: true, memory: *outageMemory}, measureOutage)
}

func measureOutage(c *crowd) error {
	f, err := c.newFeed(0) // at the queue owner, which keeps running
	if err != nil {
		return err
	}
	err = parallel.Each(*outageClients, func(i int) error { return c.subscribe(c.site.address(i), f.topic, *patience) })
	if err != nil {
		return err
	}
	runtime.GC()
	o := &ordeal{crowd: c, feed: f, peaks: c.read(peakBytes)}
	err = o.underTraffic(o.interrupt)
	wrong := c.finish(f.published())
	o.notePeaks()
	o.print(wrong)
	return errors.Join(err, wrong.err(), o.check(), c.site.checkOwner())
}

// underTraffic publishes from before the steps until after them, so that the cut and each return meet live messages.
func (o *ordeal) underTraffic(steps func() error) error {
	ctx, stop := context.WithCancel(o.crowd.ctx)
	defer stop()
	ended := make(chan error)
	go func() { ended <- o.feed.run(ctx, time.Now(), *outageRate, math.MaxInt) }()
	time.Sleep(*outageMargin)
	err := steps()
	time.Sleep(*outageMargin)
	stop()
	return errors.Join(err, <-ended)
}

func (o *ordeal) interrupt() (err error) {
	c := o.crowd
	c.network.cut()
	began := time.Now()
	before := o.feed.published()
	if len(c.site.nodes) > 1 {
		time.Sleep(*outageTime / 4)
		o.notePeaks() // a restart forgets the peak
		err = restart(c.ctx, c.site.nodes[1])
	}
	if err != nil {
		return fmt.Errorf("restart a member: %w", err)
	}
	time.Sleep(*outageTime - time.Since(began))
	last := o.feed.published()
	o.backlog = last - before
	o.length = time.Since(began)

	c.network.restore(c.site.addresses)
	began = time.Now()
	o.behind = c.await(last)
	o.catchUp = time.Since(began)
	return nil
}

func (o *ordeal) notePeaks() {
	for i, peak := range o.crowd.read(peakBytes) {
		o.peaks[i] = max(o.peaks[i], peak)
	}
}

// check fails if the outage was milder than planned, or did not end.
func (o *ordeal) check() error {
	planned := *outageRate * o.length.Seconds()
	returned := o.crowd.network.opened()
	switch {
	case o.behind > 0:
		return fmt.Errorf("%d subscribers had not caught up after %v", o.behind, o.catchUp.Round(time.Second))
	case float64(o.backlog) < math.Floor(leastLoad*planned):
		return fmt.Errorf("only %d of %.0f messages were published during the outage", o.backlog, planned)
	case returned < *outageClients:
		return fmt.Errorf("only %d subscribers opened a new socket", returned)
	}
	return nil
}

func (o *ordeal) print(wrong faults) {
	catchUp := fmt.Sprintf("%.1f", o.catchUp.Seconds())
	if o.behind > 0 {
		catchUp = "over " + catchUp
	}
	var peaks []string
	for _, peak := range o.peaks {
		peaks = append(peaks, fmt.Sprintf("%.0f", peak/(1<<20)))
	}
	caption := fmt.Sprintf("%d subscribers are offline for %.0f s, at %g messages a second, with a budget of %s:",
		*outageClients, o.length.Seconds(), *outageRate, *outageMemory)
	printHead(caption, "Nodes", "Published", "During the outage", "Refused",
		"Lost", "Repeated", "Reordered", "Missed",
		"Caught up after, s", "Over the outage", "Peak memory, MiB, the queue owner first")
	printRow(fmt.Sprint(len(o.peaks)),
		fmt.Sprint(o.feed.published()), fmt.Sprint(o.backlog), fmt.Sprint(o.feed.refused),
		fmt.Sprint(wrong.lost), fmt.Sprint(wrong.repeated), fmt.Sprint(wrong.reordered), fmt.Sprint(wrong.missed),
		catchUp, ratio(o.catchUp.Seconds(), o.length.Seconds()), strings.Join(peaks, ", "))
}
