//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"sync/atomic"
)

// A frameCounter dials connections, and counts the WebSocket frames in both directions of all of them.
type frameCounter struct{ atomic.Int64 }

func (f *frameCounter) Dial(network, address string) (net.Conn, error) {
	return f.DialContext(context.Background(), network, address)
}

func (f *frameCounter) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &countedConn{Conn: conn, counter: f}, nil
}

type countedConn struct {
	net.Conn
	counter *frameCounter
	in, out frameScanner
}

func (c *countedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.counter.Add(c.in.scan(b[:n]))
	return n, err
}

func (c *countedConn) Write(b []byte) (int, error) {
	c.counter.Add(c.out.scan(b))
	return c.Conn.Write(b)
}

// A frameScanner finds the frames in one direction of a WebSocket connection.
type frameScanner struct {
	upgraded bool   // the HTTP header has passed
	pending  []byte // the beginning of that header or of a frame
}

// scan takes the next bytes, and returns how many frames they complete.
func (s *frameScanner) scan(data []byte) (frames int64) {
	s.pending = append(s.pending, data...)
	rest := s.pending
	if !s.upgraded {
		_, rest, s.upgraded = bytes.Cut(rest, []byte("\r\n\r\n"))
	}
	if !s.upgraded {
		return 0
	}
	for size := frameSize(rest); size <= len(rest); size = frameSize(rest) {
		rest = rest[size:]
		frames++
	}
	s.pending = append(s.pending[:0], rest...)
	return frames
}

// frameSize returns the size of the frame at the start of b (RFC 6455, 5.2). If b does not yet say, the result is
// greater than len(b).
func frameSize(b []byte) int {
	var header [10]byte
	copy(header[:], b)
	size := 2
	if header[1]&0x80 != 0 {
		size += 4 // the mask
	}
	switch length := int(header[1] & 0x7f); length {
	case 126:
		return size + 2 + int(binary.BigEndian.Uint16(header[2:]))
	case 127:
		return size + 8 + int(binary.BigEndian.Uint64(header[2:]))
	default:
		return size + length
	}
}
