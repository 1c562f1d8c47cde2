package main

import (
	"errors"
	"flag"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/bench/internal/stats"
)

const (
	appendRounds   = 15
	appendsInRound = 10_000
)

var earlierBinary = flag.String("earlier", "", "the hyroute `binary` to compare the part log-appending with")

// logAppending compares the appends of two builds in alternating rounds.
func logAppending() error {
	if *earlierBinary == "" {
		return errors.New("give the build to compare with as -earlier")
	}
	var nodes []*logNode
	for _, program := range []string{*earlierBinary, *binary} {
		n, err := startLogNodeOf(program)
		if err != nil {
			return err
		}
		defer n.Close()
		nodes = append(nodes, n)
	}
	var rates, costs []float64
	for round := range appendRounds {
		var took, used [2]time.Duration
		for _, i := range []int{round % 2, 1 - round%2} {
			var err error
			if took[i], used[i], err = nodes[i].timeAppends(fmt.Sprint("chat.", round)); err != nil {
				return err
			}
		}
		rates = append(rates, took[0].Seconds()/took[1].Seconds())
		costs = append(costs, used[1].Seconds()/used[0].Seconds())
	}
	fmt.Printf("over the earlier build, median of %d rounds: appends a second %.3f, node's CPU time %.3f\n",
		appendRounds, stats.Median(rates), stats.Median(costs))
	return nil
}

func (n *logNode) timeAppends(room string) (took, cpu time.Duration, err error) {
	before, err := n.CPU()
	if err != nil {
		return 0, 0, err
	}
	began := time.Now()
	if err := n.fillChat(room, scaled(appendsInRound)); err != nil {
		return 0, 0, err
	}
	took = time.Since(began)
	after, err := n.CPU()
	return took, after - before, err
}
