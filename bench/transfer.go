//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/bench/internal/stats"
	"github.com/hyroute/hyroute/internal/sleep"
)

const (
	// transferLinks are two that one data channel cannot fill, one that it fills, and one on which the CPU is the limit.
	transferLinks = "100,100/1,20/0/20,loopback"
	// flowing is the number of bytes after which a file counts as flowing. Fewer could be a library's own messages.
	flowing = 64 << 10
	// stallLimit is how long a transfer may go without a new byte. It also bounds the set-up and the final check.
	stallLimit = 3 * time.Minute
)

var errStalled = fmt.Errorf("nothing arrived for %v", stallLimit)

// transfers times a file between each kind of ends on each link. With -other, hyroute's two builds take turns.
func (b *bench) transfers(ctx context.Context, s subject) (results []result, err error) {
	builds := []*bench{b}
	if b.other != nil && !s.outside {
		builds = append(builds, b.other)
	}
	if b.reversed {
		slices.Reverse(builds)
	}
	for _, e := range b.settings.ends {
		if e.native && s.outside {
			continue
		}
		for _, l := range b.settings.linksOr(transferLinks) {
			for _, build := range builds {
				name := e.title + "; " + l.String()
				if build == b.other {
					name += otherBuild
				}
				measured, failure := build.transfer(ctx, name, s, e, l)
				results = append(results, measured...)
				err = errors.Join(err, failure)
			}
		}
	}
	return results, err
}

// transfer sends one file over connections that have carried nothing yet. It returns one result, or an error.
func (b *bench) transfer(ctx context.Context, name string, s subject, e ends, l link) ([]result, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	stall := time.AfterFunc(stallLimit, func() { stop(errStalled) })
	defer stall.Stop()
	watch := fileWatch{limit: b.settings.limitOn(l), progressed: func() { stall.Reset(stallLimit) }}
	l.Shared = true
	p, err := b.newDistantPair(ctx, s, e, l)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	c, err := p.timeFile(ctx, b.settings.fileMiB<<20, watch)
	err = errors.Join(err, context.Cause(ctx), p.close(context.WithoutCancel(ctx)))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	fmt.Fprintf(os.Stderr, "  %s, %s: %.3g MB/s\n    %s\n", s.name, name, c.rate(), c.timeline())
	return []result{{Case: name, Values: c.values(), Text: c.timeline()}}, nil
}

// limitOn returns how long a file may flow on a link, or 0 for no limit. Without loss, one connection's rate still
// rises after half a minute, so only whole files compare fairly. With loss the rate is level, and a file can take 20
// minutes.
func (s settings) limitOn(l link) time.Duration {
	if l.Loss == 0 {
		return 0
	}
	return s.limit
}

// course is what was seen of one transfer. Times are in ms of the wall clock.
type course struct {
	start    float64
	readings []reading // from the first at which the file was flowing
	chat     []float64 // round trips
}

// reading is the state of both ends at one time.
type reading struct {
	At, Bytes   float64
	Whole       bool
	Moved       float64 // when the file moved to the relay, or 0
	Connections float64 // the sender's peer connections, if it is a page
}

// timeFile opens the pair and sends a file, until the watch ends.
func (p *pair) timeFile(ctx context.Context, size int, watch fileWatch) (c course, err error) {
	var sent, received string
	err = errors.Join(
		p.a.Call(ctx, "bulk.makeFile", nil, size), p.a.Call(ctx, "bulk.hash", &sent),
		p.a.Call(ctx, "bulk.watchChannels", nil), p.b.Call(ctx, "bulk.watchChannels", nil), p.open(ctx),
	)
	if err != nil {
		return c, err
	}
	if err := p.a.Call(ctx, "bulk.startFile", &c.start); err != nil {
		return c, err
	}
	c.readings, err = watch.read(ctx, p)
	if err != nil {
		return c, err
	}
	err = p.a.Call(ctx, "bulk.chatDelays", &c.chat)
	if err != nil || !c.last().Whole {
		return c, err
	}
	err = p.b.Call(ctx, "bulk.hash", &received)
	if err == nil && sent != received {
		err = fmt.Errorf("sent a file with the hash %s, received %s", sent, received)
	}
	return c, err
}

// fileWatch follows a file until it is whole, or has been flowing for the limit.
type fileWatch struct {
	limit      time.Duration // 0: none
	progressed func()        // called when more of the file has arrived
}

// read takes a reading each second while the file flows.
func (w fileWatch) read(ctx context.Context, p *pair) (readings []reading, err error) {
	for {
		var r reading
		err := errors.Join(p.b.Call(ctx, "bulk.receiving", &r), p.a.Call(ctx, "bulk.sending", &r))
		if err != nil {
			return nil, err
		}
		if r.Bytes < flowing && !r.Whole {
			sleep.For(ctx, 50*time.Millisecond)
			continue
		}
		if len(readings) == 0 || r.Bytes > readings[len(readings)-1].Bytes {
			w.progressed()
		}
		readings = append(readings, r)
		stopped := w.limit > 0 && milliseconds(r.At-readings[0].At) >= w.limit
		if r.Whole || stopped {
			return readings, nil
		}
		sleep.For(ctx, time.Second)
	}
}

func (c course) last() reading { return c.readings[len(c.readings)-1] }

func rateBetween(from, to reading) float64 { return (to.Bytes - from.Bytes) / (to.At - from.At) / 1000 }

// rate is in MB/s. For a stopped transfer it leaves out the time before the file flowed: a library that first splits
// the whole file would otherwise pay for all of that with a part of the bytes.
func (c course) rate() float64 {
	if c.last().Whole {
		return rateBetween(reading{At: c.start}, c.last())
	}
	return rateBetween(c.readings[0], c.last())
}

func (c course) values() map[string]float64 {
	values := map[string]float64{"mbs": c.rate()}
	if !c.last().Whole {
		values["stopped"] = 1
	}
	if c.last().Moved > 0 {
		values["moved"] = (c.last().Moved - c.start) / 1000
	}
	for _, r := range c.readings {
		if r.Connections > values["connections"] {
			values["connections"] = r.Connections
		}
	}
	if len(c.chat) > 0 {
		values["chat"] = stats.Median(c.chat)
		values["chat p95"] = slices.Sorted(slices.Values(c.chat))[len(c.chat)*95/100]
	}
	return values
}

// timeline gives the rate between the readings, and the number of connections wherever it changes.
func (c course) timeline() string {
	words := []string{"MB/s in each second [connections]:"}
	connections := 0.0
	for i, r := range c.readings[1:] {
		if r.Connections != connections {
			connections = r.Connections
			words = append(words, fmt.Sprintf("[%.0f]", connections))
		}
		words = append(words, fmt.Sprintf("%.3g", rateBetween(c.readings[i], r)))
	}
	return strings.Join(words, " ")
}
