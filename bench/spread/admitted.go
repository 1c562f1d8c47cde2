//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/bench/internal/parallel"
	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
)

var (
	smallBudget = flag.String("admitted-memory", "16MiB", "limits.memory of each node")
	offered     = flag.Int("admitted-clients", 15000, "the most clients that are offered to a node or a cluster")
)

// silentRefusal is how long a client may try, since it repeats some refused requests without a word.
const silentRefusal = 15 * time.Second

// An admission is what the nodes of a site took.
type admission struct {
	byNode []int
	full   bool // and otherwise the offered clients ran out
}

func admitted(ctx context.Context) error {
	subjects := hyrouteSubjects()
	results := make([][2]admission, len(subjects))
	for i, s := range subjects {
		for j, size := range []int{1, members} {
			progress("admitted: %s on %d", s.name, size)
			err := withCrowd(ctx, s, layout{size: size, cluster: true, memory: *smallBudget}, results[i][j].measure)
			if err != nil {
				return err
			}
		}
	}
	printHead(fmt.Sprintf("Subscribers that are admitted, if each node's `limits.memory` is %s:", *smallBudget),
		"Subject", "On 1", "On 3", "On each, the queue owner first", "3 over 1", "hyroute over it, on 1", "On 3")
	for i, s := range subjects {
		one, three := results[i][0], results[i][1]
		printRow(s.name, one.String(), three.String(), strings.Trim(fmt.Sprint(three.byNode), "[]"),
			ratio(three.total(), one.total()),
			versus(i, results[0][0].total(), one.total()), versus(i, results[0][1].total(), three.total()))
	}
	return nil
}

// measure offers each node one client after another until it refuses, and then checks that all others are served.
func (a *admission) measure(c *crowd) error {
	f, err := c.newFeed(0)
	if err != nil {
		return err
	}
	size := len(c.site.addresses)
	a.byNode = make([]int, size)
	var offers, fullNodes atomic.Int64
	err = parallel.Each(size, func(node int) error {
		for {
			offer := offers.Add(1)
			if offer > int64(*offered) {
				return nil
			}
			err := c.subscribe(c.site.addresses[node], f.topic, silentRefusal)
			if err != nil {
				fullNodes.Add(1)
				return unlessRefused(c.site, err)
			}
			a.byNode[node]++
		}
	})
	if err != nil {
		return err
	}
	a.full = int(fullNodes.Load()) == size
	err = f.publishNext()
	if err != nil {
		return err
	}
	return errors.Join(c.finish(1).err(), c.site.checkOwner())
}

// unlessRefused returns a client's error, unless it means that the memory budget is full.
func unlessRefused(s *site, err error) error {
	failure, found := errors.AsType[*host.Error](err)
	if found && failure.Reason == "memory-limit" {
		return nil
	}
	if errors.Is(err, errNoArrival) && slices.ContainsFunc(s.nodes, hasRefused) {
		return nil
	}
	return err
}

func hasRefused(n *testbed.Node) bool {
	for name, count := range testbed.Metrics(n.MetricsURL()) {
		if strings.HasPrefix(name, "hyroute_memory_refusals_total") && count > 0 {
			return true
		}
	}
	return false
}

func (a admission) total() (total float64) {
	for _, count := range a.byNode {
		total += float64(count)
	}
	return total
}

func (a admission) String() string {
	if a.full {
		return fmt.Sprintf("%.0f", a.total())
	}
	return fmt.Sprintf("at least %.0f", a.total())
}
