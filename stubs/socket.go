package stubs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/runtime/message"
)

// Subprotocol is what a client of this protocol offers, and a node of it selects.
const Subprotocol = "hyroute.1"

// MaxMessage is the longest JSON message taken or sent, in bytes.
const MaxMessage = 1 << 20

// readSlack is how much a node may add to a message on its way.
const readSlack = 4 << 10

// attemptTime is how long one attempt to connect may take, the handshake included.
const attemptTime = 15 * time.Second

// maxDomain bounds what a node may call its domain.
const maxDomain = 256

// ErrUnsupportedNode says that there is a WebSocket server, and that it does not speak this protocol.
var ErrUnsupportedNode = errors.New("stubs: the server does not select the subprotocol " + Subprotocol)

// Socket is a WebSocket whose node has said who it is.
type Socket struct {
	conn    *websocket.Conn
	wire    *wire
	nonce   string
	domain  string
	url     string
	silence time.Duration // after which a node of a cluster is given up; 0 for a single node
	prekeys bool          // the node distributes them
	permits bool          // the node answers WatchPeer
}

// Dial connects to the node at a URL (ws:// or wss://) and waits for its handshake, at most 15 s. dial is nil for the system's.
// The error says what failed; it is ErrUnsupportedNode where trying again is no use.
// Of several URLs, joined by commas, the first to answer is used.
func Dial(ctx context.Context, node string, dial DialFunc) (*Socket, error) {
	return dialAny(ctx, splitURLs(node), dial)
}

func dialOne(ctx context.Context, node string, dial DialFunc) (*Socket, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTime)
	defer cancel()
	if dial == nil {
		dial = systemDial
	}
	s := &Socket{url: node}
	conn, err := upgrade(ctx, node, func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		s.wire = newWire(conn)
		return s.wire, nil
	})
	if err != nil {
		return nil, err
	}
	s.conn = conn
	conn.SetReadLimit(MaxMessage + readSlack)
	if conn.Subprotocol() != Subprotocol {
		s.Close()
		return nil, fmt.Errorf("%w: %s", ErrUnsupportedNode, node)
	}
	if err := s.handshake(ctx); err != nil {
		s.Close()
		return nil, fmt.Errorf("stubs: handshake of %s: %w", node, err)
	}
	return s, nil
}

func systemDial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Control: limitUnsent}
	return dialer.DialContext(ctx, network, address)
}

func (s *Socket) handshake(ctx context.Context) error {
	kind, text, err := s.conn.Read(ctx)
	if err != nil {
		return err
	}
	if kind != websocket.MessageText {
		return errors.New("the first message is binary")
	}
	m, err := message.Parse(text)
	if err != nil {
		return err
	}
	var body struct {
		Nonce, Domain string
		Silence       uint32
		Prekeys       bool
		Permits       bool
	}
	if m.Type != message.Handshake || json.Unmarshal(m.Body, &body) != nil {
		return fmt.Errorf("the first message is %q, not a handshake", m.Type)
	}
	if body.Nonce == "" || body.Domain == "" || len(body.Domain) > maxDomain {
		return errors.New("nonce or domain is missing or too long")
	}
	s.nonce, s.domain, s.prekeys = body.Nonce, body.Domain, body.Prekeys
	s.permits = body.Permits
	s.silence = time.Duration(body.Silence) * time.Millisecond
	return nil
}

// Domain is the domain that the node says it is of.
func (s *Socket) Domain() string { return s.domain }

// Close drops the connection without ceremony.
func (s *Socket) Close() {
	s.wire.Close() // first, or TLS would wait to send its close alert on a dead socket
	s.conn.CloseNow()
}
