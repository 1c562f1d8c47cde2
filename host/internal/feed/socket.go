package feed

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/feedwire"
)

// reportDelay is how long a client may wait before it reports a packet that is not prompt.
const reportDelay = time.Second

// maxKeyAge is how long a client keeps the key of a feed. The node ends it after an hour, but cannot tell a client that
// is offline.
const maxKeyAge = 2 * time.Hour

// Mode returns the field with which a request asks for the socket, or "" while the runtime takes no such packets.
func Mode(port layer.Port) string {
	if feeds := port.Feeds(); feeds != nil {
		return feeds.Mode()
	}
	return ""
}

// A Listener gets the packets of a Socket.
type Listener interface {
	// Apply takes a packet, whose records are valid only during the call. It ignores one that is unreadable or out of
	// sequence, which the node then repeats in the session.
	Apply(via *Socket, records []byte, receipt Receipt)
	// KeyExpired says that the Socket must be closed and forgotten.
	KeyExpired(*Socket)
}

// A Socket receives a feed's packets under one key, and reports the client's position.
type Socket struct {
	port                     layer.Port
	listener                 Listener
	stopListening, stopTimer func()

	receiving sync.Mutex // guards cipher; the readers of two connections may overlap
	cipher    *feedwire.Cipher

	mu     sync.Mutex // guards the following
	last   Receipt    // zero once it is reported
	timing bool       // a delayed report is scheduled
}

// A Receipt reports one packet.
type Receipt struct {
	feedwire.Header
	socket *Socket      // nil for a packet from the session
	send   func([]byte) // on the packet's connection
}

// Listen begins the feed that a welcome offers. It returns nil if there is none that the client can use.
func Listen(port layer.Port, number uint64, key []byte, listener Listener) *Socket {
	if port.Feeds() == nil || number == 0 || len(key) == 0 && Mode(port) == feedwire.Encrypted {
		return nil
	}
	cipher, err := feedwire.NewCipher(key)
	if err != nil {
		return nil
	}
	s := &Socket{port: port, listener: listener, cipher: cipher, stopTimer: func() {}}
	s.stopListening = port.Feeds().Listen(number, s.receive)
	if len(key) > 0 {
		s.stopTimer = port.After(maxKeyAge, func() { listener.KeyExpired(s) })
	}
	return s
}

// Close ends the feed. s may be nil.
func (s *Socket) Close() {
	if s != nil {
		s.stopListening()
		s.stopTimer()
	}
}

func (s *Socket) receive(envelope []byte, send func([]byte)) {
	s.receiving.Lock()
	defer s.receiving.Unlock()
	header, records, err := s.cipher.Open(envelope)
	if err == nil && header.Index != 0 {
		s.listener.Apply(s, records, Receipt{header, s, send})
	}
}

// OnSocket reports whether the packet came on the socket.
func (r Receipt) OnSocket() bool { return r.socket != nil }

// Report tells the node of a packet from the socket: at once if it is prompt, and otherwise within reportDelay.
func (r Receipt) Report() {
	s := r.socket
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = r
	if r.Prompt {
		s.sendReport()
	} else if !s.timing {
		s.timing = true
		s.port.After(reportDelay, s.reportLate)
	}
}

func (s *Socket) reportLate() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timing = false
	s.sendReport()
}

// sendReport reports the last packet, unless that is done. The caller must hold s.mu.
func (s *Socket) sendReport() {
	if s.last.send != nil {
		s.last.send(s.last.Append(nil))
		s.last = Receipt{}
	}
}
