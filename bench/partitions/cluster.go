package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/process"
)

// A cluster is three members, or nodes on a NATS server that runs in this process.
type cluster struct {
	nodes   []*testbed.Node
	nats    *server.Server
	natsDir string
}

func (c *cluster) start(ctx context.Context) error {
	program, err := filepath.Abs(*binaryPath)
	if err != nil {
		return err
	}
	count := max(*onNATS, 0)
	if count == 0 {
		count = 3
	} else if err := c.startNATS(); err != nil {
		return err
	}
	routes, err := servers.FreeAddresses(count)
	if err != nil {
		return err
	}
	for i := range count {
		args := []string{
			program, "serve", "--no-web", "--listen", testbed.AnyPort, "--metrics", testbed.AnyPort,
			"--cluster-timeout", silence.String(),
		}
		if c.nats != nil {
			args = append(args, "--nats", c.nats.ClientURL())
		} else {
			args = append(args, "--data", "data")
			args = append(args, testbed.MemberFlags(routes, i)...)
		}
		c.nodes = append(c.nodes, &testbed.Node{Process: process.Process{Args: args}})
	}
	return testbed.StartAll(ctx, c.nodes...)
}

func (c *cluster) startNATS() (err error) {
	if c.natsDir, err = os.MkdirTemp("", "hyroute-bench"); err != nil {
		return err
	}
	options := &server.Options{Host: "127.0.0.1", Port: -1, JetStream: true, StoreDir: c.natsDir, NoSigs: true}
	if c.nats, err = server.NewServer(options); err != nil {
		return err
	}
	if c.nats.Start(); !c.nats.ReadyForConnections(time.Minute) {
		return errors.New("the NATS server did not start")
	}
	return nil
}

func (c *cluster) close() {
	for _, n := range c.nodes {
		n.Close()
	}
	if c.nats != nil {
		c.nats.Shutdown()
	}
	os.RemoveAll(c.natsDir)
}

func (c *cluster) cpu() (used []time.Duration, err error) {
	used = make([]time.Duration, len(c.nodes))
	for i, n := range c.nodes {
		if used[i], err = n.CPU(); err != nil {
			return used, fmt.Errorf("node %d: %w", i, err)
		}
	}
	return used, nil
}

// owner returns the index of the queue owner.
func (c *cluster) owner() int {
	return max(0, slices.IndexFunc(c.nodes, func(n *testbed.Node) bool {
		return testbed.Metrics(n.MetricsURL())["hyroute_queue_owner"] == 1
	}))
}
