package p2p

import (
	"bytes"
	"encoding/binary"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/pion/stun/v4"
	"github.com/pion/transport/v5"
)

// allocateWait is how long a closing socket waits for the answer to its Allocate request. A release that follows the
// request at once could be handled first.
const allocateWait = 500 * time.Millisecond

// releasingNet is a network whose sockets to TURN servers release their allocations. pion releases only those that have
// become candidates, so one that is closed or restarted while it gathers would hold a server's port for ten minutes.
// Over TCP, an allocation ends with its connection.
type releasingNet struct {
	transport.Net
	passwords func(user string) []string
}

// ListenPacket opens the socket to a TURN server.
func (n releasingNet) ListenPacket(network, local string) (net.PacketConn, error) {
	socket, err := n.Net.ListenPacket(network, local)
	if err != nil {
		return nil, err
	}
	return &turnSocket{PacketConn: socket, passwords: n.passwords, answered: make(chan struct{})}, nil
}

// A turnSocket follows the requests for one allocation.
type turnSocket struct {
	net.PacketConn
	passwords func(user string) []string
	answered  chan struct{} // closed by the answer to the signed Allocate request
	answering sync.Once

	mu      sync.Mutex
	server  net.Addr
	request [stun.TransactionIDSize]byte // of the signed Allocate request
	release *stun.Message                // nil if the server holds no allocation
}

// decode returns a packet as a STUN message if it has this method, and otherwise nil.
func decode(packet []byte, method stun.Method) *stun.Message {
	if !stun.IsMessage(packet) {
		return nil
	}
	var kind stun.MessageType
	kind.ReadValue(binary.BigEndian.Uint16(packet))
	if kind.Method != method {
		return nil
	}
	m := &stun.Message{Raw: bytes.Clone(packet)}
	if m.Decode() != nil {
		return nil
	}
	return m
}

var zeroLifetime = stun.RawAttribute{Type: stun.AttrLifetime, Value: []byte{0, 0, 0, 0}}

func (s *turnSocket) WriteTo(packet []byte, to net.Addr) (int, error) {
	if m := decode(packet, stun.MethodAllocate); m != nil {
		s.allocating(m, to)
	} else if m := decode(packet, stun.MethodRefresh); m != nil {
		s.refreshing(m)
	}
	return s.PacketConn.WriteTo(packet, to)
}

// allocating prepares the release for a signed Allocate request. An unsigned one allocates nothing.
func (s *turnSocket) allocating(request *stun.Message, server net.Addr) {
	var user stun.Username
	var realm stun.Realm
	var nonce stun.Nonce
	if request.Parse(&user, &realm, &nonce) != nil {
		return
	}
	for _, password := range s.passwords(user.String()) {
		key := stun.NewLongTermIntegrity(user.String(), realm.String(), password)
		if key.Check(request) != nil {
			continue
		}
		kind := stun.NewType(stun.MethodRefresh, stun.ClassRequest)
		release, err := stun.Build(stun.TransactionID, kind, zeroLifetime, user, realm, nonce, key, stun.Fingerprint)
		if err != nil {
			return
		}
		s.mu.Lock()
		s.server = server
		s.request = request.TransactionID
		s.release = release
		s.mu.Unlock()
		return
	}
}

// refreshing notes that pion releases the allocation itself.
func (s *turnSocket) refreshing(request *stun.Message) {
	lifetime, _ := request.Get(stun.AttrLifetime)
	if bytes.Equal(lifetime, zeroLifetime.Value) {
		s.mu.Lock()
		s.release = nil
		s.mu.Unlock()
	}
}

func (s *turnSocket) ReadFrom(packet []byte) (int, net.Addr, error) {
	n, from, err := s.PacketConn.ReadFrom(packet)
	if err != nil {
		return n, from, err
	}
	if m := decode(packet[:n], stun.MethodAllocate); m != nil {
		s.allocated(m)
	}
	return n, from, nil
}

func (s *turnSocket) allocated(answer *stun.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if answer.TransactionID != s.request {
		return
	}
	if answer.Type.Class == stun.ClassErrorResponse {
		s.release = nil
	}
	s.answering.Do(func() { close(s.answered) })
}

// Close releases the allocation, if the server may hold one, and closes the socket.
func (s *turnSocket) Close() error {
	s.mu.Lock()
	release := s.release
	server := s.server
	s.release = nil
	s.mu.Unlock()
	if release != nil {
		select {
		case <-s.answered:
		case <-time.After(allocateWait):
		}
		_, _ = s.PacketConn.WriteTo(release.Raw, server) // if this fails, the allocation expires
	}
	return s.PacketConn.Close()
}

// passwords returns the passwords of the TURN servers with this user name. It includes the previous servers, because
// a connection may have begun just before a renewal.
func (e *Endpoint) passwords(user string) (all []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, server := range slices.Concat(e.servers, e.previousServers) {
		if password, ok := server.Credential.(string); ok && server.Username == user {
			all = append(all, password)
		}
	}
	return all
}
