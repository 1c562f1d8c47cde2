package turn

import (
	"bytes"
	"encoding/binary"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/pion/stun/v4"
)

// listener is the socket that clients send to. It answers each client from the address that the client has asked.
//
// pion/turn handles one packet completely before it reads the next, so its callbacks can look at the current request.
type listener struct {
	*net.UDPConn
	reader   *requestReader
	current  atomic.Pointer[request] // never nil
	bindings atomic.Uint64           // STUN Binding requests

	mu      sync.RWMutex
	sources map[netip.AddrPort]source // of the clients that have an allocation
}

// A request is a packet from a client.
type request struct {
	client     net.UDPAddr
	answerFrom source
	packet     []byte // valid until the next read
}

func newListener(socket *net.UDPConn) *listener {
	l := &listener{UDPConn: socket, reader: newRequestReader(socket), sources: map[netip.AddrPort]source{}}
	l.current.Store(&request{})
	return l
}

// ReadFrom reads a packet, and makes it the current request.
func (l *listener) ReadFrom(packet []byte) (int, net.Addr, error) {
	n, from, answerFrom, err := l.reader.read(packet)
	if err != nil {
		return n, nil, err
	}
	r := &request{client: *net.UDPAddrFromAddrPort(from), answerFrom: answerFrom, packet: packet[:n]}
	l.current.Store(r)
	if r.isBinding() {
		l.bindings.Add(1)
	}
	return n, &r.client, nil
}

// WriteTo sends the answer to the current request, or relayed data to a client that has an allocation.
func (l *listener) WriteTo(packet []byte, to net.Addr) (int, error) {
	client, ok := to.(*net.UDPAddr)
	if !ok {
		return l.UDPConn.WriteTo(packet, to)
	}
	return l.sourceFor(client).write(l.UDPConn, packet, client.AddrPort())
}

func (l *listener) sourceFor(client *net.UDPAddr) source {
	if r := l.current.Load(); client == &r.client {
		return r.answerFrom
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.sources[client.AddrPort()]
}

// keepSource remembers the source of the current request, which has created an allocation.
func (l *listener) keepSource() {
	r := l.current.Load()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sources[r.client.AddrPort()] = r.answerFrom
}

func (l *listener) forgetSource(client net.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.sources, client.(*net.UDPAddr).AddrPort())
}

func (r *request) isBinding() bool {
	return stun.IsMessage(r.packet) && binary.BigEndian.Uint16(r.packet) == stun.BindingRequest.Value()
}

// isRelease reports whether the request is a Refresh with a lifetime of zero, which ends an allocation.
func (r *request) isRelease() bool {
	m := &stun.Message{Raw: r.packet}
	if m.Decode() != nil || m.Type.Method != stun.MethodRefresh {
		return false
	}
	lifetime, _ := m.Get(stun.AttrLifetime)
	return bytes.Equal(lifetime, []byte{0, 0, 0, 0})
}
