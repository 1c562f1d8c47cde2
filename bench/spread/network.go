//go:build linux

package main

import (
	"context"
	"errors"
	"net"
	"sync"
)

var errOutage = errors.New("the benchmark has cut the network")

// A network opens the sockets of a crowd, and can take them away.
type network struct {
	mu      sync.Mutex
	conns   []net.Conn // since the last cut
	down    bool
	detours map[string]string // from the address that a client asks for to the one that it gets
}

func (n *network) dial(ctx context.Context, kind, address string) (net.Conn, error) {
	address, err := n.route(address)
	if err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, kind, address)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.down { // the cut came during the dial
		conn.Close()
		return nil, errOutage
	}
	n.conns = append(n.conns, conn)
	return conn, nil
}

func (n *network) route(address string) (string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.down {
		return "", errOutage
	}
	if detour, found := n.detours[address]; found {
		return detour, nil
	}
	return address, nil
}

// opened returns the number of sockets that were opened since the last cut.
func (n *network) opened() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.conns)
}

// cut closes all sockets without a word to the server, and refuses new ones.
func (n *network) cut() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = true
	for _, conn := range n.conns {
		conn.Close()
	}
	n.conns = nil
}

// restore allows sockets again. Each client now reaches the address that follows its own.
func (n *network) restore(addresses []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = false
	n.detours = map[string]string{}
	for i, address := range addresses {
		n.detours[address] = addresses[(i+1)%len(addresses)]
	}
}
