package main

import (
	"context"
	"path/filepath"
	"time"

	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/process"
)

// A site is the servers of one run: a node with default settings, a cluster of three, or Centrifugo.
type site struct {
	processes []*process.Process
	addresses []string
}

func (s *site) start(ctx context.Context, p plan) error {
	if p.has("centrifugo") {
		return s.startCentrifugo()
	}
	program, err := filepath.Abs(*hyroutePath)
	if err != nil {
		return err
	}
	count := 1
	if p.has("cluster") {
		count = 3
	}
	free, err := servers.FreeAddresses(2 * count)
	if err != nil {
		return err
	}
	s.addresses = free[:count]
	routes := free[count:]
	var nodes []*testbed.Node
	for i, at := range s.addresses {
		n := new(testbed.Node)
		n.Args = []string{program, "serve", "--no-web", "--listen", at}
		n.Ports = []string{at}
		if p.job == "logs" && !p.has("memory") || count > 1 {
			n.Args = append(n.Args, "--data", "data")
		}
		if p.has("console") {
			n.Args = append(n.Args, "--console")
		}
		n.Args = append(n.Args, testbed.MemberFlags(routes, i)...)
		nodes = append(nodes, n)
		s.processes = append(s.processes, &n.Process)
	}
	return testbed.StartAll(ctx, nodes...)
}

func (s *site) startCentrifugo() error {
	server, err := servers.Centrifugo(*centrifugoPath, `"client": {"insecure": true}, "http_api": {"insecure": true},
		"channel": {"without_namespace":
			{"presence": true, "history_size": 100, "history_ttl": "300s", "force_recovery": true}}`)
	if server != nil {
		s.processes = []*process.Process{&server.Process}
		s.addresses = []string{server.HTTP}
	}
	return err
}

func (s *site) close() {
	for _, p := range s.processes {
		p.Close()
	}
}

// cpu returns the time that all servers have used. A server that has exited fails the deliveries instead.
func (s *site) cpu() (total time.Duration) {
	for _, p := range s.processes {
		used, _ := p.CPU()
		total += used
	}
	return total
}

func (s *site) memory() (total int64) {
	for _, p := range s.processes {
		used, _ := p.RSS()
		total += used
	}
	return total
}

func (s *site) bytesRead() (total int64) {
	for _, p := range s.processes {
		read, _ := p.BytesRead()
		total += read
	}
	return total
}

// load waits, and returns the share of a core that the servers used meanwhile.
func (s *site) load(wait time.Duration) float64 {
	before := s.cpu()
	began := time.Now()
	time.Sleep(wait)
	return (s.cpu() - before).Seconds() / time.Since(began).Seconds()
}
