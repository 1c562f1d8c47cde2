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
	// setupLimit bounds everything in a transfer but the file's own time.
	setupLimit = 3 * time.Minute
)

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
	ctx, stop := context.WithTimeout(ctx, setupLimit+b.settings.limit)
	defer stop()
	l.Shared = true
	p, err := b.newDistantPair(ctx, s, e, l)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	c, err := p.timeFile(ctx, b.settings.fileMiB<<20, b.settings.limit)
	err = errors.Join(err, p.close(context.WithoutCancel(ctx)))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	fmt.Fprintf(os.Stderr, "  %s, %s: %.3g MB/s\n    %s\n", s.name, name, c.rate(), c.timeline())
	return []result{{Case: name, Values: c.values(), Text: c.timeline()}}, nil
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

// timeFile opens the pair and sends a file, until that is whole or has been flowing for limit.
func (p *pair) timeFile(ctx context.Context, size int, limit time.Duration) (c course, err error) {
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
	c.readings, err = p.watchFile(ctx, limit)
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

// watchFile takes a reading each second while the file flows.
func (p *pair) watchFile(ctx context.Context, limit time.Duration) (readings []reading, err error) {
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
		readings = append(readings, r)
		if r.Whole || r.At-readings[0].At >= float64(limit.Milliseconds()) {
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
