package stubs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/nonblocking"
	"github.com/hyroute/hyroute/internal/protocol"
	"github.com/hyroute/hyroute/runtime/message"
)

// Subprotocol is the WebSocket subprotocol that a client offers and a node selects.
const Subprotocol = "hyroute.1"

// MaxMessage is the size in bytes of the largest JSON message that may be sent.
const MaxMessage = 1 << 20

// readSlack is added to the read limit, because a node may add this many bytes to a message that it relays.
const readSlack = 4 << 10

// attemptTime is the timeout for each step of connecting: getting a token, dialling one URL including the handshake,
// and becoming live. It also limits the wait for the response to a token refresh.
const attemptTime = 15 * time.Second

// maxDomain limits the length of the domain in a node's handshake.
const maxDomain = 256

// ErrUnsupportedNode means that a WebSocket server answered, but is no node.
var ErrUnsupportedNode = errors.New("unsupported node")

// ErrOldNode means that a node has an older protocol than this client. An attempt may succeed after its upgrade.
var ErrOldNode = errors.New("is older than this client; upgrade the node first")

// Socket is a WebSocket on which the node's handshake message has arrived.
type Socket struct {
	conn    *websocket.Conn
	wire    *wire
	nonce   string
	domain  string
	url     string
	silence time.Duration // heartbeat timeout of a cluster's node; 0 for a single node
	node    nodeFeatures
	entries *handshakeEntries // a pointer, so that Socket stays comparable

	echoes atomic.Pointer[queue] // takes the answers to the node's marks; nil until the socket is live
}

// Dial connects to the node at a ws:// or wss:// URL and waits for its handshake, for at most 15 s per URL. node may be
// several URLs joined by commas, and the first to answer is used. A nil dial means the system's dialer. If the error is
// ErrUnsupportedNode, retrying will not help.
func Dial(ctx context.Context, node string, dial DialFunc) (*Socket, error) {
	return dialAny(ctx, strings.Split(node, ","), dial, protocol.Number)
}

// dialOne refuses a node whose protocol is below oldest.
func dialOne(ctx context.Context, node string, dial DialFunc, oldest int) (*Socket, error) {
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
	}, s.pinged)
	if err != nil {
		return nil, err
	}
	s.conn = conn
	conn.SetReadLimit(MaxMessage + readSlack)
	if conn.Subprotocol() != Subprotocol {
		s.Close()
		return nil, fmt.Errorf("%w: %s does not select the subprotocol %s", ErrUnsupportedNode, node, Subprotocol)
	}
	if err := s.handshake(ctx); err != nil {
		s.Close()
		return nil, fmt.Errorf("stubs: handshake of %s: %w", node, err)
	}
	if protocol.Claimed(s.node.Protocol, s.node.Recheck) < oldest {
		s.Close()
		return nil, fmt.Errorf("the node at %s %w", node, ErrOldNode)
	}
	return s, nil
}

func systemDial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Control: nonblocking.LimitUnsent}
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
		nodeFeatures
		Nonce, Domain string
		Silence       uint32
		Entries       json.RawMessage
	}
	if m.Type != message.Handshake || json.Unmarshal(m.Body, &body) != nil {
		return fmt.Errorf("the first message is %q, not a handshake", m.Type)
	}
	if body.Nonce == "" || body.Domain == "" || len(body.Domain) > maxDomain {
		return errors.New("nonce or domain is missing or too long")
	}
	s.nonce = body.Nonce
	s.domain = body.Domain
	s.node = body.nodeFeatures
	s.entries = newHandshakeEntries(body.Entries)
	s.silence = time.Duration(body.Silence) * time.Millisecond
	return nil
}

// Domain returns the domain that the node announced in its handshake.
func (s *Socket) Domain() string { return s.domain }

// Close drops the connection without a WebSocket closing handshake.
func (s *Socket) Close() {
	s.wire.Close() // first, or TLS would wait to send its close alert on a dead socket
	s.conn.CloseNow()
}
