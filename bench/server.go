//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/hyroute/hyroute/bench/internal/nats"
	"github.com/hyroute/hyroute/bench/internal/relay"
	"github.com/hyroute/hyroute/internal/testbed/process"
)

// servers are the commands of what stands between two ends, each a process of its own. Only relay, peerjs,
// nostr and hyroute can listen on another host than loopback.
var servers = map[string]func(s settings, host string, port int) []string{
	"relay":    own("relay"),
	"nats":     own("nats"),
	"nats-tcp": own("nats-tcp"),
	"peerjs":   script("peerjs.mjs"),
	"libp2p":   script("libp2p.mjs"),
	"nostr":    script("nostr.mjs"),
	"socketio": script("socketio.mjs"),
	"mqtt":     script("mqtt.mjs"),
	"hyroute":  hyrouteNode,
	"hyroute-bulk": func(s settings, host string, port int) []string {
		return append(hyrouteNode(s, host, port), "--config", filepath.Join(s.folder, "bulk-relay.yaml"))
	},
}

func hyrouteNode(s settings, host string, port int) []string {
	// These are not flags, which a release that is compared may lack.
	const anonymous, memory = "HYROUTE_ANONYMOUS=true", "HYROUTE_MEMORY=true"
	return []string{"env", anonymous, memory, s.hyroute, "serve", "--listen", hostPort(host, port), "--web", s.web}
}

// own is a server within this program.
func own(name string) func(settings, string, int) []string {
	return func(_ settings, host string, port int) []string {
		return []string{"/proc/self/exe", "-server", name, "-host", host, "-port", strconv.Itoa(port)}
	}
}

// script is a server in the folder servers/, run by Node.
func script(name string) func(settings, string, int) []string {
	return func(s settings, host string, port int) []string {
		return []string{"node", filepath.Join(s.folder, "servers", name), strconv.Itoa(port), host}
	}
}

const loopback = "127.0.0.1"

func hostPort(host string, port int) string { return host + ":" + strconv.Itoa(port) }

// serve is this program as a server.
func serve(ctx context.Context, name, host string, port int) error {
	switch name {
	case "relay":
		return relay.Serve(ctx, hostPort(host, port))
	case "nats":
		return nats.Serve(ctx, -1, port)
	case "nats-tcp":
		return nats.Serve(ctx, port, -1)
	}
	return fmt.Errorf("there is no server %q", name)
}

// server is a process that runs.
type server struct {
	process.Process
	host string
	port int
}

// startServer starts a server and returns when it listens.
func (b *bench) startServer(ctx context.Context, kind, host string, port int) (*server, error) {
	s := &server{process.Process{
		Args: servers[kind](b.settings, host, port), Dir: ".", Ports: []string{hostPort(host, port)}, Log: os.Stderr,
		Env: []string{"HYROUTE_LOG_LEVEL=error"}, // not a flag, which the release would refuse
	}, host, port}
	err := s.Launch(ctx)
	if err == nil {
		err = s.AwaitPorts(ctx)
	}
	if err != nil {
		s.Kill()
	}
	return s, err
}
