// Package intercept is a test node. It stands in front of a real one, records all that this gets and sends, and can
// tamper with it. It shares no code with the encryption that it tests.
package intercept

import (
	"context"
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/runtime/frame"
)

const spareHandle = 4095 // the real node counts up from 1

// A Frame is a session frame on its way between two runtimes, which are given by their URLs.
type Frame struct {
	From, To string
	Data     []byte
}

// Tampering is how a Node misbehaves. The zero value is honest. The functions are called concurrently.
type Tampering struct {
	// Before is called before a frame is delivered, for the first Frames from each runtime to each other one. Each false
	// frame makes its sender repeat others, so without a limit a slow machine would never finish.
	Before func(n *Node, f Frame)
	Frames int
	// Notice is the reason with which all frames are returned to their senders, unless it is 0.
	Notice byte
	// Rewrite replaces each JSON message to a client. opened is that client's open message, once it has sent one.
	Rewrite func(message, opened []byte) []byte
}

// A Node accepts clients at URL, and connects each to the real node.
type Node struct {
	URL string

	ctx       context.Context
	upstream  string
	tampering Tampering

	lock      sync.Mutex
	clients   map[string]*client // by runtime URL
	recording []byte
	frames    []Frame
	counts    map[[2]string]int // of frames, by sender and recipient
}

// A client is one WebSocket. Its fields are guarded by the Node's lock.
type client struct {
	socket  *websocket.Conn
	runtime string
	opened  []byte
	peers   map[uint64]string // by the handles of the direction to the client
}

// Start serves on a free port of host until ctx ends.
func Start(ctx context.Context, host, upstream string, t Tampering) (*Node, error) {
	listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return nil, err
	}
	n := &Node{
		URL: "ws://" + listener.Addr().String() + "/ws", ctx: ctx, upstream: upstream, tampering: t,
		clients: map[string]*client{}, counts: map[[2]string]int{},
	}
	server := &http.Server{Handler: http.HandlerFunc(n.serve), ReadHeaderTimeout: time.Minute}
	go server.Serve(listener)
	context.AfterFunc(ctx, func() { server.Close() })
	return n, nil
}

// Recording returns all messages so far, in both directions, as the real node sees them.
func (n *Node) Recording() []byte {
	n.lock.Lock()
	defer n.lock.Unlock()
	return slices.Clip(n.recording)
}

// Frames returns the frames that the real node has passed on.
func (n *Node) Frames() []Frame {
	n.lock.Lock()
	defer n.lock.Unlock()
	return slices.Clip(n.frames)
}

// Runtimes returns the URLs of all clients so far.
func (n *Node) Runtimes() []string {
	n.lock.Lock()
	defer n.lock.Unlock()
	return slices.Sorted(maps.Keys(n.clients))
}

// Deliver gives a frame to a client as if a peer had sent it. A client that is not connected gets nothing.
func (n *Node) Deliver(f Frame) {
	n.lock.Lock()
	defer n.lock.Unlock()
	c := n.clients[f.To]
	if c == nil {
		return
	}
	handle := uint64(spareHandle)
	for known, peer := range c.peers {
		if peer == f.From {
			handle = known
		}
	}
	if handle == spareHandle {
		c.socket.Write(n.ctx, websocket.MessageBinary, frame.AppendName(nil, handle, f.From))
	}
	c.socket.Write(n.ctx, websocket.MessageBinary, append(frame.AppendForward(nil, handle), f.Data...))
}

// DeliverJSON gives a JSON message to a client that is connected.
func (n *Node) DeliverJSON(runtime string, message []byte) {
	n.lock.Lock()
	defer n.lock.Unlock()
	if c := n.clients[runtime]; c != nil {
		c.socket.Write(n.ctx, websocket.MessageText, message)
	}
}

func (n *Node) serve(w http.ResponseWriter, r *http.Request) {
	protocols := []string{"hyroute.1"}
	socket, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: protocols, InsecureSkipVerify: true})
	if err != nil {
		return
	}
	defer socket.CloseNow()
	node, _, err := websocket.Dial(n.ctx, n.upstream, &websocket.DialOptions{Subprotocols: protocols})
	if err != nil {
		return
	}
	c := &client{socket: socket, peers: map[uint64]string{}}
	go n.pass(node, socket, func(kind websocket.MessageType, data []byte) []byte { return n.toClient(c, kind, data) })
	n.pass(socket, node, func(kind websocket.MessageType, data []byte) []byte { return n.toNode(c, kind, data) })
}

// pass copies messages until a socket fails. filter returns nil to drop one.
func (n *Node) pass(from, to *websocket.Conn, filter func(websocket.MessageType, []byte) []byte) {
	defer to.Close(websocket.StatusNormalClosure, "")
	from.SetReadLimit(-1)
	for {
		kind, data, err := from.Read(n.ctx)
		if err != nil {
			return
		}
		n.lock.Lock()
		n.recording = append(n.recording, data...)
		n.lock.Unlock()
		if data = filter(kind, data); data != nil && to.Write(n.ctx, kind, data) != nil {
			return
		}
	}
}

func (n *Node) toNode(c *client, kind websocket.MessageType, data []byte) []byte {
	if kind == websocket.MessageText {
		var m struct{ Type, From string }
		if json.Unmarshal(data, &m) == nil && m.Type == "open" {
			n.lock.Lock()
			c.runtime, c.opened, n.clients[m.From] = m.From, data, c
			n.lock.Unlock()
		}
		return data
	}
	if e, err := frame.ReadEnvelopeUpTo(frame.MaxHandle, data); err == nil &&
		e.Kind == frame.KindForward && n.tampering.Notice != 0 {
		c.socket.Write(n.ctx, kind, frame.AppendNotice(nil, e.Handle, n.tampering.Notice, e.Frame))
		return nil
	}
	return data
}

func (n *Node) toClient(c *client, kind websocket.MessageType, data []byte) []byte {
	n.lock.Lock()
	opened := c.opened
	e, err := frame.ReadEnvelopeUpTo(frame.MaxHandle, data)
	f := Frame{From: c.peers[e.Handle], To: c.runtime, Data: e.Frame}
	tampers := false
	if pair := [2]string{f.From, f.To}; err == nil && e.Kind == frame.KindForward {
		n.frames = append(n.frames, f)
		n.counts[pair]++
		tampers = n.counts[pair] <= n.tampering.Frames
	} else if err == nil && e.Kind == frame.KindName {
		c.peers[e.Handle] = e.Runtime
	}
	n.lock.Unlock()
	if tampers {
		n.tampering.Before(n, f)
	}
	if kind == websocket.MessageText && n.tampering.Rewrite != nil {
		return n.tampering.Rewrite(data, opened)
	}
	return data
}
