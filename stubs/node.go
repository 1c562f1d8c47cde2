package stubs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/message"
)

// goodbye is how long Close waits for what is queued, and for the node to close the socket.
const goodbye = time.Second

// NodeConfig is what a node stub starts from.
type NodeConfig struct {
	URL     string          // ws:// or wss:// of the node, or of several joined by commas
	Domain  string          // that the node must be of
	Runtime address.Address // own runtime URL
	Key     *identity.Key   // that Runtime names
	Dial    DialFunc        // nil: the system's
	Sink    func(Event)     // gets all events

	// Token is the login token, if any. TokenFunc replaces it and is called for every connection and refresh.
	Token     string
	TokenFunc func(context.Context) (string, error)

	// Encrypt turns on end-to-end encryption of frames, with the peers that support it.
	Encrypt bool
	// RequiresEncryption reports whether plaintext frames to and from a peer are forbidden. nil: never.
	RequiresEncryption func(peer address.Address) bool
	// MayOwn is asked about each entry that Query finds. If it says no, the answer is code 421. nil: always.
	MayOwn func(runtime, name address.Address) bool
}

// Node is the stub of one domain's Message Node.
type Node struct {
	config NodeConfig
	done   chan struct{}
	cancel context.CancelFunc // of all attempts
	ctx    context.Context
	// wanted ends with Close, while ctx lasts until the goodbye is over.
	wanted context.Context
	quit   context.CancelFunc

	emitting   sync.Mutex // one event at a time
	encryption encryption

	// Only the current attempt uses these.
	urls         []string      // in the order to try them
	user         string        // as last reported by LoggedIn
	tokenIgnored bool          // and that was reported
	probeDelay   time.Duration // the slowest recent answer to a probe

	mu      sync.Mutex
	running sync.WaitGroup
	closed  bool
	told    bool    // that it was created
	busy    bool    // an attempt or a connection is under way
	again   bool    // it is to be followed by another one at once
	drop    func()  // ends it
	failed  bool    // the last one ended for good
	first   *Socket // for the next attempt: made before the stub, or beside a dead socket
	token   string  // of the last open
	link    *link   // nil: not live
}

// NewNode makes a stub that is not connected. first, if it is not nil, is a socket to the same node that Connect uses instead
// of dialling the first time.
func NewNode(c NodeConfig, first *Socket) *Node {
	n := &Node{config: c, urls: splitURLs(c.URL), first: first, done: make(chan struct{})}
	n.encryption.Endpoint = newEndpoint(c)
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.wanted, n.quit = context.WithCancel(n.ctx)
	return n
}

// Connect makes one attempt; one that is under way, or a connection that is there, ends without a word. What comes of it is reported
// as Changed: created the first time, in-progress, then live, disconnected (another attempt may succeed) or failed (none will).
func (n *Node) Connect() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reconnect()
}

// reconnect is Connect with the lock held.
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

// Probe tests the connection at once, because something suggests that the network has changed. A dead one is reported
// as Changed.
func (n *Node) Probe() {
	if l := n.current(); l != nil {
		l.watchdog.suspect()
	}
}

// networkChanged also restarts an attempt or ends a pause, since the new network may work.
func (n *Node) networkChanged() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.link != nil {
		n.link.watchdog.suspect()
	} else if !n.failed {
		n.reconnect()
	}
}

// keepSpare takes a socket, or nil, for the next attempt.
func (n *Node) keepSpare(s *Socket) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.closed {
		n.first = s
	} else if s != nil {
		n.running.Go(s.Close)
	}
}

// Close tells the node that this runtime goes away, and ends the stub.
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
		n.cancel()
		close(n.done)
	}()
}

// Done is closed when nothing of the stub is left after Close.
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

// attempt begins an attempt: what ends it, and what it does, come with it. The lock is held.
func (n *Node) attempt() context.Context {
	ctx, drop := context.WithCancel(n.ctx)
	n.drop, n.again = drop, false
	return ctx
}

// run makes attempts until one is not to be followed by another at once.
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
		if n.busy = again; again {
			ctx = n.attempt()
		}
		n.mu.Unlock()
		if !again {
			n.emit(change)
			return
		}
	}
}

// connect returns when the connection is over, or there was none.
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
		if s, err = dialAny(ctx, n.urls, n.config.Dial); err != nil {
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

func dialFailed(err error) Changed {
	switch {
	case errors.Is(err, ErrUnsupportedNode):
		return Changed{Status: Failed, Reason: "unsupported-node", Err: err}
	case errors.Is(err, context.DeadlineExceeded):
		return Changed{Status: Disconnected, Reason: "timed-out", Err: err}
	}
	return Changed{Status: Disconnected, Reason: "unreachable", Err: err}
}

// Transmit sends a session frame in a FORWARD to the runtime that handle was given to by Name.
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

// Name defines handle, 1 to 4095, for this connection.
func (n *Node) Name(handle uint64, runtime address.Address) error {
	n.encryption.Lock()
	defer n.encryption.Unlock()
	if handle <= maxHandle { // even if the NAME cannot leave, or the handle's last runtime could read the frames
		n.encryption.Name(handle, runtime)
	}
	return n.put(websocket.MessageBinary, frame.AppendName(nil, handle, runtime.String()))
}

// Send sends a JSON message. Its answer, if one comes, is a Received.
func (n *Node) Send(e message.Envelope) error {
	text := e.Append(nil)
	if len(text) > MaxMessage {
		return fmt.Errorf("%w: the message has %d bytes; the limit is %d", ErrTooBig, len(text), MaxMessage)
	}
	return n.put(websocket.MessageText, text)
}

func (n *Node) put(kind websocket.MessageType, pieces ...[]byte) error {
	l := n.current()
	if l == nil {
		return ErrNotLive
	}
	l.watchdog.sentText(lengths(pieces))
	return l.queue.put(kind, pieces...)
}

// Live reports whether there is a connection now.
func (n *Node) Live() bool { return n.current() != nil }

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

// proof is the body of open and re-open on a socket.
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
	}{p.Key, p.Signature, p.Nonce, token, s.silence > 0, prekey})
}
