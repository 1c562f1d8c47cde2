//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/bench/internal/parallel"
)

var (
	fanoutClients = flag.Int("fanout-clients", 3000, "subscribers of the large topic")
	smallTopics   = flag.Int("fanout-topics", 450, "small topics, of four subscribers each; 0 leaves them out")
	fanoutNodes   = flag.Int("fanout-nodes", 6, "servers that are compared with one")
	fanoutRate    = flag.Float64("fanout-rate", 2, "messages a second in each topic")
)

const smallTopicSize = 4

const (
	deliveryCPU = iota
	clientMemory
	arrivalCPU
	idleCPU
	figures
)

var figureNames = [figures]string{
	"CPU for a delivery, µs", "Memory for a client, kB", "CPU for an arrival, µs", "Idle load, % of a core",
}

// An audience is topics with the same number of subscribers.
type audience struct{ topics, each int }

// costs are those of one subject with one number of servers.
type costs struct {
	roles  []string
	rounds [figures][]reading
}

func fanout(ctx context.Context) error {
	err := compareCosts(ctx, allSubjects(), audience{1, *fanoutClients})
	if *smallTopics == 0 {
		return err
	}
	return errors.Join(err, compareCosts(ctx, hyrouteSubjects(), audience{*smallTopics, smallTopicSize}))
}

func compareCosts(ctx context.Context, subjects []subject, a audience) error {
	sizes := [2]int{1, *fanoutNodes}
	results := make([][2]costs, len(subjects))
	err := inRounds(2*len(subjects), func(i int) error {
		s, size, result := subjects[i/2], sizes[i%2], &results[i/2][i%2]
		progress("fanout: %s on %d, with %v", s.name, size, a)
		return withCrowd(ctx, s, layout{size: size}, func(c *crowd) error { return result.measure(c, a) })
	})
	if err != nil {
		return err
	}
	printCosts(subjects, a, results)
	return nil
}

func (a audience) String() string {
	if a.topics == 1 {
		return fmt.Sprintf("one topic of %d subscribers", a.each)
	}
	return fmt.Sprintf("%d topics of %d subscribers", a.topics, a.each)
}

// measure adds one round.
func (k *costs) measure(c *crowd, a audience) error {
	feeds := make([]*feed, a.topics)
	err := parallel.Each(a.topics, func(i int) (err error) {
		feeds[i], err = c.newFeed(i)
		return err
	})
	if err != nil {
		return err
	}
	time.Sleep(lateWork)
	clients := a.topics * a.each
	empty := c.read(residentBytes)
	before := c.read(cpuSeconds)
	err = parallel.Each(clients, func(i int) error {
		topic, place := i%a.topics, i/a.topics // a topic's subscribers are on different nodes
		return c.subscribe(c.site.address(topic+place), feeds[topic].topic, *patience)
	})
	if err != nil {
		return err
	}
	time.Sleep(lateWork)
	k.add(arrivalCPU, c.read(cpuSeconds).since(before, 1e6/float64(clients)))
	k.add(idleCPU, c.idlePercent())

	count := max(int(*fanoutRate*measuredTime.Seconds()), 1)
	before = c.read(cpuSeconds)
	publishAll(c, feeds, count)
	wrong := c.finish(count)
	k.add(deliveryCPU, c.read(cpuSeconds).since(before, 1e6/float64(count*clients)))
	k.add(clientMemory, c.read(residentBytes).since(empty, 1e-3/float64(clients)))
	k.roles = c.site.roles()
	extra := c.network.opened() - clients
	if extra > 0 {
		progress("fanout: the figures include %d reconnections", extra)
	}
	return errors.Join(wrong.err(), c.site.checkOwner())
}

func (k *costs) add(figure int, r reading) { k.rounds[figure] = append(k.rounds[figure], r) }

// highest returns a figure of the server for which it is highest.
func (k *costs) highest(figure int) (value float64, role string) {
	r := medians(k.rounds[figure])
	return slices.Max(r), k.roles[r.busiest()]
}

// publishAll staggers the topics, as independent publishers would be.
func publishAll(c *crowd, feeds []*feed, count int) {
	began := time.Now()
	var publishers sync.WaitGroup
	for i, f := range feeds {
		offset := period(*fanoutRate) * time.Duration(i) / time.Duration(len(feeds))
		publishers.Go(func() {
			err := f.run(c.ctx, began.Add(offset), *fanoutRate, count)
			if err != nil {
				c.fail(err)
			}
		})
	}
	publishers.Wait()
	late := time.Since(began) - time.Duration(count)*period(*fanoutRate)
	if late > time.Second {
		progress("fanout: the publishers ended %.1f s late, so the rate was lower", late.Seconds())
	}
}

func printCosts(subjects []subject, a audience, results [][2]costs) {
	n := fmt.Sprint(*fanoutNodes)
	caption := fmt.Sprintf("The busiest process, with %v and %g messages a second in a topic:", a, *fanoutRate)
	printHead(caption, "Figure", "Subject", "On 1", "On "+n, "The busiest there", n+" over 1",
		"hyroute over it, on 1", "On "+n)
	for figure, name := range figureNames {
		currentOne, _ := results[0][0].highest(figure)
		currentMany, _ := results[0][1].highest(figure)
		for i, s := range subjects {
			one, _ := results[i][0].highest(figure)
			many, role := results[i][1].highest(figure)
			printRow(name, s.name, number(one), number(many), role, ratio(many, one),
				versus(i, currentOne, one), versus(i, currentMany, many))
			name = ""
		}
	}
}
