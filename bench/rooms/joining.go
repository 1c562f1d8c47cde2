package main

import (
	"fmt"
	"time"

	"github.com/hyroute/hyroute/bench/internal/stats"
)

// joining compares how long rooms of each size take to fill, each time on a new node.
func joining(sizes []int) error {
	seconds := make([][]float64, len(sizes))
	cpu := make([][]float64, len(sizes))
	for round := range *rounds {
		for _, i := range inTurns(round, len(sizes)) {
			c, err := gatherHyroute(*hyroutePath, sizes[i])
			if err != nil {
				return fmt.Errorf("%d members: %w", sizes[i], err)
			}
			seconds[i] = append(seconds[i], c.joinTime.Seconds())
			cpu[i] = append(cpu[i], c.cpu().Seconds())
			err = c.err()
			c.close()
			if err != nil {
				return err
			}
		}
	}
	printHead("Members", "All have joined", fmt.Sprintf("Over %d members (lowest, highest)", sizes[0]), "Node CPU")
	for i, size := range sizes {
		ratio := formatRatio(seconds[i], seconds[0])
		fmt.Printf("| %d | %.2f s | %s | %.2f s |\n", size, stats.Median(seconds[i]), ratio, stats.Median(cpu[i]))
	}
	return nil
}

// kill measures the time from a node's kill until its members, who must not see anyone leave, have a new message.
func kill(sizes []int) error {
	printHead("Members", "Broadcast after a kill")
	for _, size := range sizes {
		took, err := measureKill(size)
		if err != nil {
			return fmt.Errorf("%d members: %w", size, err)
		}
		fmt.Printf("| %d | %.1f s |\n", size, took.Seconds())
	}
	return nil
}

func measureKill(size int) (time.Duration, error) {
	c, err := gatherHyroute(*hyroutePath, size)
	if err != nil {
		return 0, err
	}
	defer c.close()
	c.server.Close()
	start := time.Now()
	c.check(c.server.Start())
	c.broadcast(1)
	took := time.Since(start)
	time.Sleep(5 * time.Second) // a false leave would come when the node stops waiting for members
	c.broadcast(1)
	return took, c.err()
}
