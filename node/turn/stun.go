package turn

import (
	"errors"
	"net"
	"sync/atomic"

	"github.com/pion/stun/v4"
)

// STUN is a STUN server (RFC 8489) that relays nothing and keeps no state for its clients. The zero value is ready.
type STUN struct{ requests atomic.Uint64 }

// Requests returns the number of Binding requests so far.
func (s *STUN) Requests() uint64 { return s.requests.Load() }

// Serve answers Binding requests until the socket is closed, each from the address that it came to.
func (s *STUN) Serve(socket net.PacketConn) {
	if udp, ok := socket.(*net.UDPConn); ok {
		socket = newListener(udp)
	}
	packet := make([]byte, 1500)
	for {
		n, from, err := socket.ReadFrom(packet)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		request := &stun.Message{Raw: packet[:n]}
		client, ok := from.(*net.UDPAddr)
		if err != nil || !ok || request.Decode() != nil || request.Type != stun.BindingRequest {
			continue
		}
		s.requests.Add(1)
		mapped := &stun.XORMappedAddress{IP: client.IP, Port: client.Port}
		if response, err := stun.Build(request, stun.BindingSuccess, mapped, stun.Fingerprint); err == nil {
			_, _ = socket.WriteTo(response.Raw, from) // the client repeats its request
		}
	}
}
