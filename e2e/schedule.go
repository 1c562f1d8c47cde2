//go:build linux

package main

import (
	"slices"
	"sync"
)

// A demand says what the short form of a case needs of the processors.
type demand int

const (
	sensitive demand = iota // it fails if it gets them late, so it runs alone
	busy                    // it can keep one of them busy, as a pair of browsers does
	waiting                 // it needs little of them, unless it has a browser
)

// with returns the demand of one pair of a case.
func (d demand) with(p pair) demand {
	hasBrowser := slices.ContainsFunc([]kind{chrome, fox, webkit}, func(k kind) bool { return k == p.a || k == p.b })
	if d == waiting && hasBrowser {
		return busy
	}
	return d
}

// A batch starts its jobs in order, and runs so many at once.
type batch struct {
	atOnce int
	jobs   []job
}

// schedule arranges a short run by the jobs' demands. A full run takes one case after another.
func schedule(jobs []job, short bool) (batches []batch) {
	if short {
		by := map[demand][]job{}
		for _, j := range jobs {
			by[j.demand] = append(by[j.demand], j)
		}
		// The longest are listed last.
		slices.Reverse(by[waiting])
		slices.Reverse(by[busy])
		return []batch{
			{atOnce: 1, jobs: by[sensitive]},
			{atOnce: 4, jobs: by[waiting]},
			{atOnce: 2, jobs: by[busy]},
		}
	}
	for i, j := range jobs {
		if i == 0 || j.name != jobs[i-1].name {
			batches = append(batches, batch{atOnce: max(j.atOnce, 1)})
		}
		last := &batches[len(batches)-1]
		last.jobs = append(last.jobs, j)
	}
	return batches
}

// runBatches runs one batch after another, and sends each job's line when that job ends.
func runBatches(batches []batch, run func(job) line) <-chan line {
	lines := make(chan line)
	go func() {
		defer close(lines)
		for _, b := range batches {
			b.each(func(j job) { lines <- run(j) })
		}
	}()
	return lines
}

func (b batch) each(run func(job)) {
	slots := make(chan struct{}, b.atOnce)
	var running sync.WaitGroup
	for _, j := range b.jobs {
		slots <- struct{}{}
		running.Go(func() {
			run(j)
			<-slots
		})
	}
	running.Wait()
}
