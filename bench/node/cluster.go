package main

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/process"
)

const (
	relayRounds = 5
	relayRound  = time.Second
)

// nodes are the three members of a cluster with embedded NATS servers.
type nodes []*servers.Server

// cluster compares the relay across nodes with that within one, and measures what a connection costs each node.
func cluster() error {
	for _, measure := range []func(nodes) error{nodes.compareRelay, nodes.measureConnections} {
		all, err := startNodes()
		if err == nil {
			err = measure(all)
		}
		for _, s := range all {
			s.Close()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func startNodes() (all nodes, err error) {
	program, err := filepath.Abs(*binary)
	if err != nil {
		return nil, err
	}
	at, err := servers.FreeAddresses(6)
	if err != nil {
		return nil, err
	}
	routes := at[3:]
	for i := range routes {
		args := []string{program, "serve", "--no-web", "--listen", at[i], "--data", "data"}
		args = append(args, testbed.MemberFlags(routes, i)...)
		all = append(all, &servers.Server{HTTP: at[i], Process: process.Process{Ports: at[i : i+1], Args: args}})
	}
	return all, inParallel(len(all), len(all), func(i int) error {
		if err := all[i].Start(); err != nil {
			return err
		}
		return awaitReady(all[i])
	})
}

// awaitReady waits until a member takes clients. It answers HTTP before that.
func awaitReady(s *servers.Server) error {
	client := &http.Client{Timeout: ioTimeout}
	return s.Await(context.Background(), "/readyz", func() bool {
		response, err := client.Get("http://" + s.HTTP + "/readyz")
		if err != nil {
			return false
		}
		response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
}

// cpuDuring returns the processor time that all nodes use during f, and how long f took.
func (all nodes) cpuDuring(f func() error) (cpu, took time.Duration, err error) {
	total := func() (sum time.Duration) {
		for _, s := range all {
			used, _ := s.CPU() // f fails if a node is gone
			sum += used
		}
		return sum
	}
	before, began := total(), time.Now()
	err = f()
	return total() - before, time.Since(began), err
}

func (all nodes) compareRelay() error {
	printTable("Relay between two Go clients, medians",
		"messages", "same node", "across nodes", "ratio", "node CPU each, same", "across")
	var open closers
	defer open.close()
	var clients []*host.Runtime
	for i, s := range (nodes{all[0], all[0], all[1]}) {
		r, err := connectRuntime(s, clientID(i))
		if open.keep(r, err) != nil {
			return err
		}
		if err := r.Ready(context.Background()); err != nil {
			return err
		}
		clients = append(clients, r)
	}
	for _, load := range []struct{ size, inFlight int }{{200, 256}, {4 << 10, 256}, {64 << 10, 16}, {200, 1}} {
		var rates, costs [2][]float64
		for round := range 2 * relayRounds {
			way, count := round%2, 0
			cpu, took, err := all.cpuDuring(func() (err error) {
				count, err = sendRound(clients[0], clients[1+way].Address(), load.size, load.inFlight)
				return err
			})
			if err != nil {
				return err
			}
			rates[way] = append(rates[way], float64(count)/took.Seconds())
			costs[way] = append(costs[way], float64(cpu.Microseconds())/float64(count))
		}
		same, across := middle(rates[0]), middle(rates[1])
		fmt.Printf("| %d B, %d in flight | %.0f/s | %.0f/s | %.2f | %.1f µs | %.1f µs |\n",
			load.size, load.inFlight, same, across, across/same, middle(costs[0]), middle(costs[1]))
	}
	return nil
}

func middle(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// sendRound returns how many messages were delivered and acknowledged.
func sendRound(from *host.Runtime, to string, size, inFlight int) (count int, err error) {
	draft, end := host.Draft{To: to, Value: make([]byte, size)}, time.Now().Add(time.Duration(scaled(int(relayRound))))
	window := make(chan *host.Sent, inFlight)
	for range inFlight {
		window <- from.Post(draft)
	}
	for ; len(window) > 0 && err == nil; count++ {
		if _, err = (<-window).Wait(context.Background()); time.Now().Before(end) {
			window <- from.Post(draft)
		}
	}
	return count, err
}

func (all nodes) measureConnections() error {
	clients := scaled(10_000)
	printTable(fmt.Sprintf("Cost of each of %d clients with one name, all on the first node", clients), "item", "cost")
	before := make([]int64, len(all))
	for i, s := range all {
		before[i], _ = s.RSS() // checked below
	}
	var open closers
	defer open.close()
	cpu, took, err := all.cpuDuring(func() error {
		return inParallel(clients, 64, func(i int) error {
			c, err := dialNative(all[0])
			if open.keep(c, err) == nil {
				err = c.register(clientID(i), "")
				go c.idle()
			}
			return err
		})
	})
	if err != nil {
		return err
	}
	fmt.Printf("| connect and register | %d µs of CPU on all nodes, %.0f/s |\n",
		cpu.Microseconds()/int64(clients), float64(clients)/took.Seconds())
	cpu, took, _ = all.cpuDuring(func() error {
		time.Sleep(idleTime)
		return nil
	})
	fmt.Printf("| idle, with heartbeats | %.1f µs of CPU a second |\n", float64(cpu.Microseconds())/took.Seconds()/float64(clients))
	for i, s := range all {
		after, err := s.RSS()
		if err != nil {
			return err
		}
		fmt.Printf("| memory on node %d | %.1f KB |\n", i+1, float64(after-before[i])/float64(clients)/1000)
	}
	return nil
}
