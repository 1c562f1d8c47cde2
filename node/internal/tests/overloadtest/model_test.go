// Package overloadtest checks that a crowd recovers by itself from overload and outages: in a seeded model in virtual
// time, and through the failovers of a real cluster.
//
// A seed fixes the story, but not the order of goroutines, so a narrow failure may need -count to show again.
package overloadtest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

const (
	// recoveryTime is how long after the end of the last fault the crowd must be idle again.
	recoveryTime = 3 * time.Minute
	sendTimeout  = 2 * time.Minute
)

func TestSeeds(t *testing.T) {
	tier.Integration(t)
	count := uint64(tier.Seeds(4))
	first := uint64(tier.FirstSeed())
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { play(t, drawStory(seed)) })
		})
	}
}

func play(t *testing.T, story story) {
	s := startSite(t, story)
	backend, err := s.connect("backend", s.newLine())
	testbed.Check(t, err)
	t.Cleanup(func() { backend.Close() })
	t.Logf("%d clients, %d B/s, tokens: %v, only late: %v", story.clients, story.speed, story.tokens, story.onlyLate)
	var departures observer
	if story.tokens {
		departures.observeEvents(t, s.neighbour)
	}
	began := time.Now()
	c := gather(t, backend, story.clients, s.connectClient)
	t.Logf("the crowd arrived in %v", time.Since(began).Round(time.Millisecond))
	time.Sleep(time.Minute)
	idlePackets, _ := s.measure()

	sendErrors := playFaults(t, story.faults, s, c)
	t.Logf("the faults caused %d dials and %d packets", s.traffic.dials.Load(), s.traffic.packets.Load()-idlePackets)

	require(t, "no client ends", c.forEach((*client).checkAlive))
	require(t, "the faults strike", c.forEach(func(x *client) error { return s.lines[x.index].checkStruck() }))
	packets, dials := s.measure()
	slack := 2 * int64(story.clients) // a minute may have one more heartbeat of each client
	if packets > idlePackets+slack || dials > 0 {
		t.Errorf("traffic returns to idle: %d packets and %d dials a minute, after %d and 0", packets, dials, idlePackets)
	}
	require(t, "every client hears", c.checkHearing(t.Context(), sendTimeout))
	if story.onlyLate {
		require(t, "lateness fails no send", sendErrors)
		require(t, "lateness discards no state", c.forEach((*client).checkNotWarned))
		require(t, "no observer reports a client that returns in time", errors.Join(departures.take()...))
		for round := 1; round <= c.rounds; round++ {
			require(t, "lateness loses no message", c.checkRound(round))
		}
	}
}

// playFaults returns recoveryTime after the end of all faults, with the errors of the messages sent meanwhile.
func playFaults(t *testing.T, faults []fault, s *site, c *crowd) error {
	var running sync.WaitGroup
	failures := make([]error, len(faults))
	for i, f := range faults {
		t.Log(time.Now().Format("04:05.0"), f)
		if f.sends {
			round := c.nextRound()
			running.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), sendTimeout)
				defer cancel()
				failures[i] = c.send(ctx, round)
			})
		}
		s.strike(f)
		running.Go(func() { time.Sleep(f.length + recoveryTime) })
		time.Sleep(f.rest)
	}
	running.Wait()
	return errors.Join(failures...)
}

func require(t *testing.T, rule string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("the rule %q broke: %v", rule, err)
	}
}
