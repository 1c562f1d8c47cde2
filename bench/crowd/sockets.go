package main

import (
	"context"
	"net"
	"sync"

	"golang.org/x/sys/unix"
)

// sockets counts connections and their TCP packets.
type sockets struct {
	mu    sync.Mutex
	conns []*net.TCPConn
}

func (s *sockets) dial(ctx context.Context, network, address string) (net.Conn, error) {
	// Linux finds a free port slowly once one address has 14,000 connections.
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+s.count()%64))}}
	conn, err := dialer.DialContext(ctx, network, address)
	if err == nil {
		s.add(conn)
	}
	return conn, err
}

func (s *sockets) add(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = append(s.conns, conn.(*net.TCPConn))
}

func (s *sockets) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// packets returns the segments of the open connections in both directions, with bare acknowledgements.
func (s *sockets) packets() (total int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, conn := range s.conns {
		raw, err := conn.SyscallConn()
		if err != nil {
			continue
		}
		_ = raw.Control(func(fd uintptr) { // fails if the connection is closed
			if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
				total += int(info.Segs_in + info.Segs_out)
			}
		})
	}
	return total
}
