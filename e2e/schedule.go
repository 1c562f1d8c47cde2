//go:build linux

package main

import (
	"slices"
	"sync"
)

// A demand says what the short form of a case needs of the processors.
type demand int

const (
	alone   demand = iota // it has limits of a few round trips, so no other case runs meanwhile
	busy                  // it computes, or has limits of about a second, so only waiting cases run beside it
	waiting               // it mostly waits, and its limits have over a second to spare
)

const waitingAtOnce = 4

// A pool starts its jobs in order, and runs so many at once.
type pool struct {
	atOnce int
	jobs   []job
}

// A batch is a set of pools that run side by side.
type batch []pool

// schedule arranges a short run by the jobs' demands. A full run takes one case after another.
func schedule(jobs []job, short bool) (batches []batch) {
	if short {
		by := map[demand][]job{}
		for _, j := range jobs {
			by[j.demand] = append(by[j.demand], j)
		}
		slices.Reverse(by[waiting]) // the longest are listed last
		return []batch{{{1, by[alone]}}, {{1, by[busy]}, {waitingAtOnce, by[waiting]}}}
	}
	for i, j := range jobs {
		if i == 0 || j.name != jobs[i-1].name {
			batches = append(batches, batch{{atOnce: max(j.atOnce, 1)}})
		}
		last := &batches[len(batches)-1][0]
		last.jobs = append(last.jobs, j)
	}
	return batches
}

// runBatches runs one batch after another, and sends each job's line when that job ends.
func runBatches(batches []batch, run func(job) line) <-chan line {
	lines := make(chan line)
	go func() {
		defer close(lines)
		for _, pools := range batches {
			var running sync.WaitGroup
			for _, p := range pools {
				running.Go(func() { p.each(func(j job) { lines <- run(j) }) })
			}
			running.Wait()
		}
	}()
	return lines
}

func (p pool) each(run func(job)) {
	slots := make(chan struct{}, p.atOnce)
	var running sync.WaitGroup
	for _, j := range p.jobs {
		slots <- struct{}{}
		running.Go(func() {
			run(j)
			<-slots
		})
	}
	running.Wait()
}
