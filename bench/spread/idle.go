//go:build linux

package main

import (
	"context"
	"flag"
	"fmt"

	"github.com/hyroute/hyroute/bench/internal/parallel"
)

var idleClients = flag.Int("idle-clients", 3000, "idle clients on each member")

func idle(ctx context.Context) error {
	subjects := hyrouteSubjects()
	loads := make([][]reading, len(subjects))
	extraSockets := make([]int, len(subjects))
	clients := members * *idleClients
	err := inRounds(len(subjects), func(i int) error {
		progress("idle: %s", subjects[i].name)
		return withCrowd(ctx, subjects[i], layout{size: members, cluster: true}, func(c *crowd) error {
			err := connectIdlers(c, clients)
			if err != nil {
				return err
			}
			loads[i] = append(loads[i], c.idlePercent())
			extraSockets[i] += c.network.opened() - clients
			return c.site.checkOwner()
		})
	})
	if err != nil {
		return err
	}
	printHead(fmt.Sprintf("Percent of a core, with %d idle clients on each member:", *idleClients),
		"Subject", "The queue owner", "The second member", "The third", "All", "hyroute over it", "Extra sockets")
	current := medians(loads[0]).sum()
	for i, s := range subjects {
		load := medians(loads[i])
		printRow(s.name, number(load[0]), number(load[1]), number(load[2]), number(load.sum()),
			versus(i, current, load.sum()), fmt.Sprint(extraSockets[i]))
	}
	return nil
}

func connectIdlers(c *crowd, clients int) error {
	return parallel.Each(clients, func(i int) error {
		ctx, cancel := context.WithTimeout(c.ctx, *patience)
		defer cancel()
		_, err := c.connect(ctx, c.site.address(i), c.network.dial)
		return err
	})
}
