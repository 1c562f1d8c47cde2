package stubs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/protocol"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/message"
)

// closeTimeout limits a graceful close: the time for the queue to drain and for the node to close the socket.
const closeTimeout = time.Second

// NodeConfig configures a Node.
type NodeConfig struct {
	URL     string          // ws:// or wss:// URL of the node, or several joined by commas
	Domain  string          // the domain that the node must serve
	Runtime address.Address // this runtime's URL
	Key     *identity.Key   // the key that Runtime is derived from
	Dial    DialFunc        // nil means the system's dialer
	Sink    func(Event)     // receives all events; see Event for the rules

	// OldestProtocol is the lowest protocol that the node may have. 0 means that of this build.
	OldestProtocol int

	// Token is the login token, if any. TokenFunc replaces it and is called for every connection and refresh.
	Token     string
	TokenFunc func(context.Context) (string, error)

	// Encrypt turns on end-to-end encryption of frames, with the peers that support it.
	Encrypt bool
	// RequiresEncryption reports whether plaintext frames to and from a peer are forbidden. If it is nil, plaintext is
	// always allowed. It runs under the encryption lock and must not call the Node.
	RequiresEncryption func(peer address.Address) bool
	// MayOwn reports whether runtime may own name. It is called for each entry that Query finds, and false turns the
	// answer into code 421. If MayOwn is nil, every entry is accepted.
	MayOwn func(runtime, name address.Address) bool
}

// Node is the Stub that connects to the node of one domain. It has at most one live connection at a time.
type Node struct {
	config NodeConfig
	done   chan struct{}
	cancel context.CancelFunc // cancels ctx, and with it every attempt and connection
	ctx    context.Context
	// wanted is cancelled by quit as soon as Close is called, while ctx lasts until the graceful close is over.
	wanted context.Context
	quit   context.CancelFunc

	emitting   sync.Mutex // serializes calls of the sink
	encryption encryption
	abandoned  abandonedSocket
	topics     atomic.Pointer[string] // see Topics

	// Only the goroutine of the current connection attempt writes these fields.
	urls         []string      // in the order to try them
	login        LoggedIn      // as last reported
	tokenIgnored bool          // it has been reported that the node ignores the login token
	probeDelay   time.Duration // the slowest recent answer to a probe

	mu       sync.Mutex
	running  sync.WaitGroup
	closed   bool
	told     bool    // Created has been reported
	busy     bool    // an attempt or a connection is in progress
	again    bool    // start another attempt as soon as the current one ends
	drop     func()  // cancels the current attempt or connection
	failed   bool    // the last attempt ended with Failed
	first    *Socket // socket for the next attempt, from NewNode or the watchdog
	token    string  // runtime token from the last open, needed for a re-open
	tokenRun string  // the run of the node that gave the token
	link     *link   // nil unless it takes frames
}

// NewNode returns a Node that is not yet connected. If first is not nil, it must be a socket to the same node. The Node
// takes ownership of it, and the first Connect uses it instead of dialling.
func NewNode(c NodeConfig, first *Socket) *Node {
	n := &Node{config: c, urls: strings.Split(c.URL, ","), first: first, done: make(chan struct{})}
	n.encryption.Endpoint = newEndpoint(c)
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.wanted, n.quit = context.WithCancel(n.ctx)
	return n
}

// Connect starts one connection attempt and returns. A current attempt or connection is dropped, and its end is not
// reported. Progress arrives as Changed events: Created (the first time only), InProgress, and then Live, Disconnected
// (a retry may succeed) or Failed (a retry will not).
func (n *Node) Connect() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reconnect()
}

// reconnect implements Connect. The caller holds n.mu.
func (n *Node) reconnect() {
	if n.closed {
		return
	}
	n.failed = false
	if n.busy {
		n.again = true
		n.drop()
		return
	}
	n.busy = true
	ctx := n.attempt()
	n.running.Go(func() { n.run(ctx) })
}

// Probe tests the connection at once. Call it when the network may have changed. A dead connection is reported as
// Changed.
func (n *Node) Probe() {
	if l := n.current(); l != nil && l.isLive.Load() {
		l.watchdog.suspect()
	}
}

// networkChanged probes a live connection. Without one it starts a new attempt at once, since the new network may work,
// unless the last attempt failed permanently.
func (n *Node) networkChanged() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.link != nil && n.link.isLive.Load() {
		n.link.watchdog.suspect()
	} else if !n.failed {
		n.reconnect()
	}
}

// keepSpare stores s, which may be nil, for the next attempt. If the Node is closed, keepSpare closes s.
func (n *Node) keepSpare(s *Socket) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.closed {
		n.first = s
	} else if s != nil {
		n.running.Go(s.Close)
	}
}

// Close tells the node that this runtime is leaving, and shuts the stub down. It does not wait; use Done for that.
func (n *Node) Close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return
	}
	n.closed = true
	n.quit()
	if n.first != nil {
		n.running.Go(n.first.Close)
		n.first = nil
	}
	if l := n.link; l != nil {
		n.link = nil
		n.running.Go(l.bye)
	} else {
		n.cancel()
	}
	go func() {
		n.running.Wait()
		n.abandoned.close()
		n.cancel()
		close(n.done)
	}()
}

// Done returns a channel that is closed after Close, once all goroutines and sockets are gone.
func (n *Node) Done() <-chan struct{} { return n.done }

// emit reports an event, unless the stub was closed.
func (n *Node) emit(e Event) {
	n.mu.Lock()
	closed := n.closed
	n.mu.Unlock()
	if !closed {
		n.emitting.Lock()
		defer n.emitting.Unlock()
		n.config.Sink(e)
	}
}

// attempt returns the context for a new connection attempt, and sets n.drop to cancel it. The caller holds n.mu.
func (n *Node) attempt() context.Context {
	ctx, drop := context.WithCancel(n.ctx)
	n.drop = drop
	n.again = false
	return ctx
}

// run makes a connection attempt, and repeats it for as long as reconnect has asked for another. It reports the end of
// the last attempt only.
func (n *Node) run(ctx context.Context) {
	n.mu.Lock()
	told := n.told
	n.told = true
	n.mu.Unlock()
	if !told {
		n.running.Go(func() { watchChanges(n.wanted.Done(), localAddresses, n.networkChanged) })
		if n.config.Encrypt {
			n.running.Go(func() { n.encryption.rotateUntil(n.wanted.Done()) })
		}
		n.emit(Changed{Status: Created})
	}
	for {
		n.emit(Changed{Status: InProgress})
		change := n.connect(ctx)
		n.mu.Lock()
		n.drop()
		again := n.again
		n.failed = !again && change.Status == Failed
		n.busy = again
		if again {
			ctx = n.attempt()
		}
		n.mu.Unlock()
		if !again {
			n.emit(change)
			return
		}
	}
}

// connect makes one attempt and serves the connection. It returns the event that says why the attempt failed or the
// connection ended.
func (n *Node) connect(ctx context.Context) Changed {
	n.mu.Lock()
	s := n.first
	n.first = nil
	n.mu.Unlock()
	token, err := n.config.loginToken(ctx)
	if err != nil {
		if s != nil {
			s.Close()
		}
		return Changed{Status: Disconnected, Reason: "unauthorized", Err: err}
	}
	if s == nil {
		if s, err = n.dial(ctx); err != nil {
			return dialFailed(err)
		}
	}
	defer s.Close()
	n.urls = nextURLs(n.config.URL, s)
	if s.domain != n.config.Domain {
		err := &DomainError{URL: s.url, Got: s.domain, Want: n.config.Domain}
		return Changed{Status: Failed, Reason: "wrong-domain", Err: err}
	}
	l := newLink(n, s, token)
	return l.run(ctx)
}

func (n *Node) dial(ctx context.Context) (*Socket, error) {
	return dialAny(ctx, n.urls, n.config.Dial, cmp.Or(n.config.OldestProtocol, protocol.Number))
}

func dialFailed(err error) Changed {
	switch {
	case errors.Is(err, ErrUnsupportedNode):
		return Changed{Status: Failed, Reason: "unsupported-node", Err: err}
	case errors.Is(err, ErrOldNode):
		return Changed{Status: Disconnected, Reason: "refused", Err: err}
	case errors.Is(err, context.DeadlineExceeded):
		return Changed{Status: Disconnected, Reason: "timed-out", Err: err}
	}
	return Changed{Status: Disconnected, Reason: "unreachable", Err: err}
}

// Transmit sends a session frame in a FORWARD envelope to the runtime that Name assigned to handle.
func (n *Node) Transmit(handle uint64, pieces ...[]byte) error {
	if size := lengths(pieces); size > MaxFrame {
		return fmt.Errorf("%w: the frame has %d bytes; the limit is %d", ErrTooBig, size, MaxFrame)
	}
	n.encryption.Lock()
	defer n.encryption.Unlock()
	if n.current() == nil {
		return ErrNotLive
	}
	return n.encryption.Send(handle, pieces)
}

// Name assigns handle to runtime for the frames sent on this connection. It is from 1 to 4095, unless a Noticed with
// frame.NoticeHandles has allowed more.
func (n *Node) Name(handle uint64, runtime address.Address) error {
	n.encryption.Lock()
	defer n.encryption.Unlock()
	// Record the handle even if the NAME envelope cannot be sent. Otherwise later frames would be encrypted for the
	// runtime that had the handle before.
	if handle <= frame.MaxServerHandle {
		n.encryption.Name(handle, runtime)
	}
	return n.put(websocket.MessageBinary, frame.AppendName(nil, handle, runtime.String()))
}

// Send sends a JSON message. A response, if any, arrives as a Received event.
func (n *Node) Send(e message.Envelope) error {
	text := e.Append(nil)
	if len(text) > MaxMessage {
		return fmt.Errorf("%w: the message has %d bytes; the limit is %d", ErrTooBig, len(text), MaxMessage)
	}
	if !n.Live() {
		return ErrNotLive
	}
	return n.put(websocket.MessageText, text)
}

func (n *Node) put(kind websocket.MessageType, pieces ...[]byte) error {
	l := n.current()
	if l == nil {
		return ErrNotLive
	}
	l.watchdog.expectAnswer()
	return l.queue.put(kind, pieces...)
}

// Live reports whether the Node is connected.
func (n *Node) Live() bool {
	l := n.current()
	return l != nil && l.isLive.Load()
}

func (n *Node) current() *link {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.link
}

func lengths(pieces [][]byte) int {
	size := 0
	for _, p := range pieces {
		size += len(p)
	}
	return size
}

// proof returns the signed body of the open and re-open messages for socket s.
func (n *Node) proof(s *Socket, token, prekey string) ([]byte, error) {
	p, err := n.config.Key.ProveOpen(s.nonce, n.config.Runtime, n.config.Domain)
	if err != nil {
		return nil, err
	}
	return json.Marshal(struct {
		Key       string `json:"key"`
		Signature string `json:"signature"`
		Nonce     string `json:"nonce"`
		Token     string `json:"token,omitempty"`
		Heartbeat bool   `json:"heartbeat,omitempty"`
		Prekey    string `json:"prekey,omitempty"`
		Marks     bool   `json:"marks,omitempty"`
		Echoes    bool   `json:"echoes,omitempty"`
		Protocol  int    `json:"protocol"`
		OrOpen    bool   `json:"orOpen"`
	}{p.Key, p.Signature, p.Nonce, token, s.silence > 0, prekey, s.node.Marks, s.node.Marks, protocol.Number, true})
}
