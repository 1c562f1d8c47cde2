//go:build linux

package cluster

import (
	"context"
	"io"
	"net"
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/lan"
)

// healthInterval is both the period and the timeout of the health check.
const healthInterval = time.Second

// balance starts a round-robin TCP load balancer that checks /readyz until ctx ends. It leaves the connections of an
// unhealthy node open.
func balance(ctx context.Context, machines Machines) (net.Listener, error) {
	listener, err := net.Listen("tcp", lan.NodeIP+":0")
	if err != nil {
		return nil, err
	}
	for _, m := range machines {
		go func() {
			for ticks := time.Tick(healthInterval); ctx.Err() == nil; <-ticks {
				m.unhealthy.Store(m.get(httpPort+"/readyz", healthInterval) == "")
			}
		}()
	}
	go func() {
		for turn := 0; ; turn++ {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go proxy(client, machines.rotate(turn))
		}
	}()
	return listener, nil
}

func (all Machines) rotate(by int) Machines {
	return slices.Concat(all[by%len(all):], all[:by%len(all)])
}

func proxy(client net.Conn, machines Machines) {
	defer client.Close()
	for _, m := range machines {
		if m.unhealthy.Load() {
			continue
		}
		if node, err := net.Dial("tcp", m.IP+httpPort); err == nil {
			go func() {
				defer node.Close()
				io.Copy(node, client)
			}()
			io.Copy(client, node)
			return
		}
	}
}
