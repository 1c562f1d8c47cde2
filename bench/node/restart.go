package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/bench/internal/stats"
	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/process"
)

const (
	restartTimeout = 2 * time.Minute
	restartRounds  = 3
)

// restart kills and restarts each server in turns. Its figure is the new process's CPU time, start-up included, until
// every client has signed in over WebSocket with an Ed25519 key and can be sent to.
func restart() error {
	clients := scaled(5000)
	var hyroute, nats, ratios []float64
	for range restartRounds {
		hyrouteCPU, err := restartHyroute(clients)
		if err != nil {
			return fmt.Errorf("hyroute: %w", err)
		}
		natsCPU, err := restartNATS(clients)
		if err != nil {
			return fmt.Errorf("nats-server: %w", err)
		}
		hyroute = append(hyroute, float64(hyrouteCPU.Microseconds())/float64(clients))
		nats = append(nats, float64(natsCPU.Microseconds())/float64(clients))
		ratios = append(ratios, hyrouteCPU.Seconds()/natsCPU.Seconds())
	}
	printTable(fmt.Sprintf("Server CPU for each of %d clients that return after a kill", clients),
		"hyroute", "nats-server over WebSocket", "ratio (lowest, highest)")
	fmt.Printf("| %.0f µs | %.0f µs | %.2f (%.2f, %.2f) |\n",
		stats.Median(hyroute), stats.Median(nats), stats.Median(ratios), slices.Min(ratios), slices.Max(ratios))
	return nil
}

// restartHyroute has real Go runtimes, which reconnect and register their names by themselves.
func restartHyroute(clients int) (time.Duration, error) {
	server, metrics, err := startWithMetrics()
	if err != nil {
		return 0, err
	}
	var open closers
	defer server.Close()
	defer open.close()
	ctx, cancel := context.WithTimeout(context.Background(), restartTimeout)
	defer cancel()
	err = inParallel(clients, 16, func(i int) error {
		runtime, err := connectRuntime(server, clientID(i))
		if err := open.keep(runtime, err); err != nil {
			return err
		}
		return runtime.Registered(ctx)
	})
	if err != nil {
		return 0, fmt.Errorf("before the kill: %w", err)
	}
	names := readMetric(metrics, "registry_entries")
	if names < clients {
		return 0, fmt.Errorf("the node counts %d names for %d clients", names, clients)
	}
	server.Close()
	if err := server.Start(); err != nil {
		return 0, err
	}
	for readMetric(metrics, "registry_entries") < names {
		if ctx.Err() != nil {
			return 0, fmt.Errorf("not all clients have returned after %v", restartTimeout)
		}
		time.Sleep(250 * time.Millisecond) // each reading costs the node CPU time
	}
	used, err := server.CPU()
	if err != nil {
		return 0, err
	}
	return used, reachRuntimes(ctx, server, clients)
}

func startWithMetrics() (server *servers.Server, metrics string, err error) {
	program, err := filepath.Abs(*binary)
	if err != nil {
		return nil, "", err
	}
	at, err := servers.FreeAddresses(2)
	if err != nil {
		return nil, "", err
	}
	args := []string{program, "serve", "--no-web", "--listen", at[0], "--metrics", at[1]}
	server = &servers.Server{HTTP: at[0], Process: process.Process{Args: args, Ports: at}}
	return server, at[1], server.Start()
}

// reachRuntimes checks that a message arrives at every runtime's name.
func reachRuntimes(ctx context.Context, server *servers.Server, clients int) error {
	sender, err := connectRuntime(server, "")
	if err != nil {
		return err
	}
	defer sender.Close()
	return inParallel(clients, 256, func(i int) error {
		_, err := sender.Post(host.Draft{To: "hyperty://" + domain + "/" + clientID(i), Value: "hello"}).Wait(ctx)
		return err
	})
}

// restartNATS lets each client connect within a second and subscribe. The server keeps nothing across a restart, so a
// new one stands for it. All clients have one key: the server verifies each signature all the same, and does not spend
// its start-up on a long list of users.
func restartNATS(clients int) (time.Duration, error) {
	key, err := nkeys.CreateUser()
	if err != nil {
		return 0, err
	}
	public, err := key.PublicKey()
	if err != nil {
		return 0, err
	}
	server, err := startNATSWith(fmt.Sprintf("authorization {users: [{nkey: %s}]}\n", public))
	if err != nil {
		return 0, err
	}
	var open closers
	defer server.Close()
	defer open.close()
	signed := subject{dial: func(s *servers.Server, _ string) (client, error) { return dialSignedNATS(s, key) }}
	subscribers := make([]client, clients)
	err = inParallel(clients, clients, func(i int) (err error) {
		time.Sleep(rand.N(time.Second))
		subscribers[i], err = signed.subscriber(server, clientID(i))
		return open.keep(subscribers[i], err)
	})
	if err != nil {
		return 0, err
	}
	used, err := server.CPU()
	if err != nil {
		return 0, err
	}
	return used, inParallel(clients, 256, func(i int) error {
		subscribers[i].publish(clientID(i), []byte("hello"))
		return receive(subscribers[i], 1)
	})
}
