//go:build linux

package main

import (
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/hyroute/hyroute/bench/internal/cputime"
	"github.com/hyroute/hyroute/bench/internal/stats"
)

// A reading has one value for each server of a site.
type reading []float64

// read ends the crowd's measurement if a server has exited.
func (c *crowd) read(value func(server) (float64, error)) (r reading) {
	for _, s := range c.site.servers {
		v, err := value(s)
		if err != nil {
			c.fail(fmt.Errorf("%s: %w\n%s", s.role, err, s.Output()))
		}
		r = append(r, v)
	}
	return r
}

func cpuSeconds(s server) (float64, error) {
	used, err := cputime.Of(s.PID())
	return used.Seconds(), err
}

func residentBytes(s server) (float64, error) {
	used, err := s.RSS()
	return float64(used), err
}

func peakBytes(s server) (float64, error) {
	used, err := s.PeakRSS()
	return float64(used), err
}

// since returns the growth of each value, times a scale.
func (r reading) since(before reading, scale float64) (growth reading) {
	for i := range r {
		growth = append(growth, (r[i]-before[i])*scale)
	}
	return growth
}

// busiest returns the position of the highest value.
func (r reading) busiest() int { return slices.Index(r, slices.Max(r)) }

func (r reading) sum() (total float64) {
	for _, value := range r {
		total += value
	}
	return total
}

// medians returns each server's median over some rounds.
func medians(rounds []reading) (middle reading) {
	for i := range rounds[0] {
		var values []float64
		for _, r := range rounds {
			values = append(values, r[i])
		}
		middle = append(middle, stats.Median(values))
	}
	return middle
}

// idlePercent lets the clients settle, and then returns each server's percentage of a core.
func (c *crowd) idlePercent() reading {
	runtime.GC()
	time.Sleep(*settleTime)
	before := c.read(cpuSeconds)
	began := time.Now()
	time.Sleep(*measuredTime)
	return c.read(cpuSeconds).since(before, 100/time.Since(began).Seconds())
}

// inRounds calls measure for each number below count, in each round. Every second round reverses the order, so that the
// machine's drift affects all alike.
func inRounds(count int, measure func(int) error) error {
	for round := range *rounds {
		for i := range count {
			if round%2 == 1 {
				i = count - 1 - i
			}
			err := measure(i)
			if err != nil {
				return err
			}
		}
	}
	return nil
}
