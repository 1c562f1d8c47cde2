package main

import (
	"fmt"
	"time"

	"github.com/hyroute/hyroute/bench/internal/stats"
)

// A pace is a way to send one turn's messages.
type pace struct {
	name       string
	deliveries float64 // in a turn, whatever the size of the room
	burst      bool    // if false, a message is sent when all members have the one before
}

var paces = []pace{{"One at a time", 50_000, false}, {"In a burst", 1_000_000, true}}

// settleTime is part of each turn's CPU time, so that late work counts. A member may take a second to acknowledge.
const settleTime = 1200 * time.Millisecond

// turns has one value for each turn of a server.
type turns struct {
	microseconds []float64 // of the server's CPU for a delivery
	rates        []float64 // deliveries a second
}

// delivery compares the servers' CPU time for a delivery. Both keep their members throughout, and take turns.
func delivery(sizes []int) error {
	printHead("Members", "Messages", "Server", "CPU for a delivery", "hyroute's CPU over this (lowest, highest)",
		"Deliveries/s", "Peak RSS")
	for _, size := range sizes {
		if err := compareDeliveries(size); err != nil {
			return fmt.Errorf("%d members: %w", size, err)
		}
	}
	return nil
}

func compareDeliveries(size int) error {
	hyroute, err := gatherHyroute(*hyroutePath, size)
	if err != nil {
		return err
	}
	defer hyroute.close()
	names := []string{"hyroute"}
	crowds := []*crowd{hyroute.crowd}
	if *otherBuild != "" {
		other, err := gatherHyroute(*otherBuild, size)
		if err != nil {
			return err
		}
		defer other.close()
		names = append(names, *otherBuild)
		crowds = append(crowds, other.crowd)
	}
	if *centrifugoPath != "" {
		centrifugo, err := gatherCentrifugo(size)
		if err != nil {
			return err
		}
		defer centrifugo.close()
		names = append(names, "Centrifugo")
		crowds = append(crowds, centrifugo)
	}
	for _, p := range paces {
		results := p.measure(crowds, max(1, int(p.deliveries**scale)/size))
		for i, c := range crowds {
			peak, err := c.server.PeakRSS()
			c.check(err)
			if err := c.err(); err != nil {
				return fmt.Errorf("%s: %w", names[i], err)
			}
			ratio := ""
			if i > 0 {
				ratio = formatRatio(results[0].microseconds, results[i].microseconds)
			}
			fmt.Printf("| %d | %s | %s | %.2f µs | %s | %.0f | %d MiB |\n", size, p.name, names[i],
				stats.Median(results[i].microseconds), ratio, stats.Median(results[i].rates), peak>>20)
		}
	}
	return nil
}

// measure warms each server up with a quarter of a turn, and then lets them take turns.
func (p pace) measure(crowds []*crowd, messages int) []turns {
	for _, c := range crowds {
		p.send(c, max(1, messages/4))
	}
	time.Sleep(settleTime)
	results := make([]turns, len(crowds))
	for round := range *rounds {
		for _, i := range inTurns(round, len(crowds)) {
			microseconds, rate := p.turn(crowds[i], messages)
			results[i].microseconds = append(results[i].microseconds, microseconds)
			results[i].rates = append(results[i].rates, rate)
		}
	}
	return results
}

func (p pace) turn(c *crowd, messages int) (microseconds, rate float64) {
	before := c.cpu()
	start := time.Now()
	p.send(c, messages)
	took := time.Since(start)
	time.Sleep(settleTime)
	used := c.cpu() - before
	deliveries := float64(messages * c.receivers)
	return float64(used.Microseconds()) / deliveries, deliveries / took.Seconds()
}

func (p pace) send(c *crowd, messages int) {
	if p.burst {
		c.broadcast(messages)
		return
	}
	for range messages {
		c.broadcast(1)
	}
}
