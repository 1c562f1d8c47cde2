package host

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/hyroute/hyroute/internal/protocol"
	"github.com/hyroute/hyroute/p2p"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/stubs"
)

// transports holds the connections to nodes and peers, by the number that the core gave each. A connection is called a
// stub in the code. The loop owns transports.
type transports struct {
	loop     *loop
	nodes    map[uint64]*nodeStub
	peers    map[uint64]*peerStub
	p2p      *p2p.Endpoint
	permits  *permits
	trust    *trust
	hasICE   bool          // a STUN or TURN server is set
	first    *stubs.Socket // the socket that Connect dialled, until the stub for the own node takes it
	draining sync.WaitGroup
	pieces   [][]byte // reused buffer for the parts of the frame that is being sent
}

func newTransports(l *loop, first *stubs.Socket) *transports {
	return &transports{loop: l, first: first, nodes: map[uint64]*nodeStub{}, peers: map[uint64]*peerStub{}}
}

// open sets up the WebRTC endpoint, the encryption trust rules and the permits for the runtime with this URL.
func (t *transports) open(own address.Address) error {
	r := t.loop.runtime
	o := &t.loop.runtime.options
	trust, err := newTrust(o, own.Domain(), r.node)
	if err != nil {
		return err
	}
	peers, err := p2p.New(p2p.Options{
		Runtime: own, Key: o.Key, Send: r.sendSignal, Loopback: o.Loopback, Net: o.PeerNet,
		RelayOnly: o.TURNOnly || o.RelayOnly, ConnectionsPerPeer: o.ConnectionsPerPeer,
	})
	if err != nil {
		return err
	}
	peers.SetICEServers(o.ICEServers)
	if o.ICEServers == nil {
		peers.ExpectICEServers()
	}
	t.p2p = peers
	t.trust = trust
	t.hasICE = len(o.ICEServers) > 0
	t.permits = newPermits(r, peers.Revoke)
	return nil
}

// disconnect starts to close all connections, and does not wait.
func (t *transports) disconnect() {
	for number := range t.nodes {
		t.closeStub(number)
	}
	clear(t.peers)
	t.permits.clear()
	t.draining.Go(t.p2p.Close)
}

// close closes all connections and waits until they have ended.
func (t *transports) close() {
	t.disconnect()
	if t.first != nil {
		t.first.Close()
	}
	t.draining.Wait()
}

// node returns the node stub of that number, or nil.
func (t *transports) node(number uint64) *stubs.Node {
	if n := t.nodes[number]; n != nil {
		return n.stub
	}
	return nil
}

// peerStubs returns the peer connections, oldest first.
func (t *transports) peerStubs() (all []*peerStub) {
	for _, number := range slices.Sorted(maps.Keys(t.peers)) {
		all = append(all, t.peers[number])
	}
	return all
}

// explain adds the state of the direct path to an Explanation.
func (t *transports) explain(e *engine.Explained, explanation *Explanation) {
	if !t.hasICE && !t.loop.runtime.options.NoDirect {
		explanation.Warning = noSTUN
	}
	if p := t.peers[e.Stub]; p != nil {
		explanation.TURN = p.stub.UsesTURN()
	} else {
		explanation.Failure = t.p2p.Failure(e.Peer)
	}
}

// nodeStub is the connection to the node of one domain.
type nodeStub struct {
	stub      *stubs.Node
	domain    string
	runtimes  map[uint64]string // runtime URLs by incoming handle
	attempted bool              // the first connection attempt has begun, so a further one replaces a socket
}

// peerStub is a direct connection to a peer, or an attempt to make one.
type peerStub struct {
	stub   *p2p.Stub
	peer   address.Address
	status stubs.Status // of the latest PeerChanged event
}

// stub returns the node or peer stub with that number, or nil.
func (t *transports) stub(number uint64) stubs.Stub {
	if n := t.nodes[number]; n != nil {
		return n.stub
	}
	if p := t.peers[number]; p != nil {
		return p.stub
	}
	return nil
}

// reportDropped reports a Problem for an outgoing frame that was dropped, unless the cause is that the stub is not
// connected.
func (t *transports) reportDropped(err error) {
	if !errors.Is(err, stubs.ErrNotLive) {
		t.loop.reportProblem("dropped an outgoing frame: " + err.Error())
	}
}

// sendFault converts a stub's send error to an *Error for the message's sender.
func sendFault(to string, err error) error {
	switch {
	case errors.Is(err, stubs.ErrTooBig):
		return &Error{Code: TooBig, To: to, Err: err}
	case errors.Is(err, stubs.ErrFull):
		return &Error{Code: TooMany, To: to, Err: err}
	}
	return &Error{Code: NoMessageNode, To: to, Err: err}
}

// apply carries out the effects that concern stubs.
func (t *transports) apply(effect engine.Effect) {
	switch e := effect.(type) {
	case *engine.DeployNodeStub:
		t.deployNode(e)
	case *engine.ConnectStub:
		if n := t.nodes[e.Stub]; n != nil {
			n.stub.Connect()
		}
	case *engine.CloseStub:
		t.closeStub(e.Stub)
	case *engine.DialPeer:
		t.startPeer(e.Stub, e.Peer, e.Attempt, t.p2p.Dial)
	case *engine.AnswerPeer:
		t.startPeer(e.Stub, e.Peer, e.Attempt, t.p2p.Answer)
	case *engine.RestartPeer:
		// pion gives up the current path when an ICE restart begins, so a restart that cannot be signalled would end
		// the connection. The core asks again when a node is reachable.
		if p := t.peers[e.Stub]; p != nil && t.canSignal(p.peer) {
			p.stub.Restart(e.Generation)
		}
	case *engine.Signal:
		if err := t.p2p.Signal(e.Peer, e.Kind, e.Attempt, e.Addresses); err != nil {
			t.loop.reportProblem(fmt.Sprintf("send signal %q to %s: %v", e.Kind, e.Peer, err))
		}
	case *engine.NameHandle:
		if n := t.nodes[e.Stub]; n != nil {
			if err := n.stub.Name(e.Handle, e.Runtime); err != nil {
				t.reportDropped(err)
			}
		}
	default:
		t.ask(effect)
	}
}

// canSignal reports whether the node that relays signalling messages to the peer is connected.
func (t *transports) canSignal(peer address.Address) bool {
	r := t.loop.runtime
	node := r.nodes.get(peer.Domain(), r.domain)
	return node != nil && node.Live()
}

// startPeer creates a peer stub with start, which dials or answers. If the stub already exists, it sends its offer or
// answer again.
func (t *transports) startPeer(
	stub uint64, peer address.Address, attempt uint64, start func(address.Address, uint64, func(stubs.Event)) *p2p.Stub,
) {
	if p := t.peers[stub]; p != nil {
		p.stub.Repeat()
		return
	}
	t.peers[stub] = &peerStub{stub: start(peer, attempt, t.sink(stub)), peer: peer}
}

// ask carries out the effects that are requests to a node: registry lookups, registrations and subscriptions.
func (t *transports) ask(effect engine.Effect) {
	var stub uint64
	var question func(*stubs.Node) error
	switch e := effect.(type) {
	case *engine.QueryRegistry:
		stub = e.Stub
		question = func(n *stubs.Node) error { return n.Query(e.Job, e.Registry, e.Resource) }
	case *engine.RegisterEndpoint:
		t.loop.claims.ask(e.Job, e.Stub, e.Address)
		stub = e.Stub
		question = func(n *stubs.Node) error { return n.Register(e.Job, e.Address, e.Expires) }
	case *engine.RefreshEndpoint:
		t.loop.claims.askRefresh(e.Job, e.Stub, e.Address)
		stub = e.Stub
		question = func(n *stubs.Node) error { return n.Refresh(e.Job, e.Address) }
	case *engine.UnregisterEndpoint:
		stub = e.Stub
		question = func(n *stubs.Node) error { return n.Unregister(e.Job, e.Address) }
	case *engine.Subscribe:
		t.loop.claims.ask(e.Job, e.Stub, e.Addresses...)
		stub = e.Stub
		question = func(n *stubs.Node) error { return n.Subscribe(e.Job, e.Addresses) }
	case *engine.Unsubscribe:
		stub = e.Stub
		question = func(n *stubs.Node) error { return n.Unsubscribe(e.Job, e.Addresses) }
	default:
		t.loop.reportProblem(fmt.Sprintf("the core requested the unknown effect %T", effect))
		return
	}
	// A request that cannot be sent needs no answer here. The core learns of the failure from the stub's next event, or
	// when the job's deadline passes.
	if n := t.nodes[stub]; n != nil {
		if err := question(n.stub); err != nil {
			t.loop.claims.lost(stub)
			t.reportDropped(err)
		}
	}
}

// deployNode creates the stub for a domain's node and starts to connect. Only the runtime's own node gets the token.
func (t *transports) deployNode(e *engine.DeployNodeStub) {
	own := e.Domain == t.loop.runtime.domain
	o := &t.loop.runtime.options
	config := stubs.NodeConfig{
		URL: t.loop.runtime.nodeURL(e.Domain), Domain: e.Domain, Runtime: t.loop.runtime.url,
		Key: o.Key, Dial: o.Dial, Sink: t.sink(e.Stub),
		Encrypt: o.Encryption != EncryptionOff, RequiresEncryption: t.trust.requires, MayOwn: t.trust.mayOwn,
	}
	if o.Internal.Node != nil { // of two peer nodes, one must be upgraded first
		config.OldestProtocol = protocol.Oldest
	}
	var first *stubs.Socket
	if own {
		first = t.first
		t.first = nil
		config.Token = o.Token
		config.TokenFunc = o.TokenFunc
	} else {
		config.Sink = withoutUsers(e.Domain, config.Sink)
	}
	n := stubs.NewNode(config, first)
	t.nodes[e.Stub] = &nodeStub{stub: n, domain: e.Domain, runtimes: map[uint64]string{}}
	t.loop.runtime.nodes.set(e.Domain, n)
	n.Connect()
}

// closeStub closes and forgets a stub of either kind.
func (t *transports) closeStub(number uint64) {
	s := t.stub(number)
	if s == nil {
		return
	}
	if n := t.nodes[number]; n != nil {
		t.loop.runtime.nodes.remove(n.domain, n.stub)
		t.loop.runtime.dropLink(n.domain)
		delete(t.nodes, number)
		t.permits.nodeLost(n.domain)
	}
	s.Close()
	if p := t.peers[number]; p != nil {
		t.reportAbandoned(p)
		t.peerClosed(number, p)
		delete(t.peers, number)
	}
	t.draining.Go(func() { <-s.Done() })
}

func (t *transports) peerClosed(number uint64, p *peerStub) {
	t.permits.closed(number, p.peer)
	t.loop.runtime.layers.port.livePeers.CompareAndDelete(p.peer.String(), p.stub)
}

// reportAbandoned emits a PeerChanged event for a connection or an attempt that the core gave up. The stub is closed by
// then, so it cannot report that itself.
func (t *transports) reportAbandoned(p *peerStub) {
	if p.status == stubs.Live {
		t.loop.runtime.watchers.notify(PeerChanged{Peer: p.peer.String(), Status: "disconnected", Reason: "closed"})
		return
	}
	failure := p.stub.Failure()
	if failure == nil || p.status == stubs.Failed {
		return
	}
	e := PeerChanged{
		Peer: p.peer.String(), Status: "failed", Reason: "timed-out", Err: errors.New(failure.Text), Failure: failure,
	}
	if failure.Cause == "refused" {
		e.Reason = "refused"
	}
	t.loop.runtime.watchers.notify(e)
}

func (t *transports) probeNodes() {
	for _, n := range t.nodes {
		n.stub.Probe()
	}
}

func (t *transports) allowsPlain(remote address.Address) bool { return t.trust.allowsPlain(remote) }

func (t *transports) maySendPlain(e *engine.MessagePosted) bool {
	return t.allowsPlain(e.To) && (e.Plain || t.trust.allowsFallback(e.To))
}

// relaysPlaintext reports whether the frames that a peer sends by the relay are known to be plaintext.
func (t *transports) relaysPlaintext(peer string) bool {
	if t.trust.mode != EncryptionPrefer {
		return t.trust.mode == EncryptionOff
	}
	url, _ := address.Parse(peer)
	r := t.loop.runtime
	for _, domain := range [...]string{r.Domain(), url.Domain()} { // each direction takes its receiver's node
		if node := r.nodes.get(domain, ""); node != nil && node.IsPlain(url) {
			return true
		}
	}
	return false
}

// forward sends a posted message as plain JSON.
func (t *transports) forward(e *engine.Forward) {
	if p := t.loop.outbox.posted.get(e.Msg); p != nil && !t.maySendPlain(&p.event) {
		p.fault = &Error{Code: NotEncrypted, To: p.event.To.String()}
		return
	}
	envelope, ok := t.loop.outbox.plain(e.Msg, t.loop.runtime.newID)
	if !ok {
		return
	}
	n := t.nodes[e.Stub]
	if n == nil {
		return
	}
	if err := n.stub.Send(envelope); err != nil {
		if p := t.loop.outbox.posted.get(e.Msg); p != nil {
			p.fault = sendFault(envelope.To, err)
		}
	}
}

// zeros is the padding for probe frames.
var zeros [20 << 10]byte

// transmit sends a session frame. A frame that cannot be sent is dropped, and the session retransmits its chunks.
func (t *transports) transmit(e *engine.Transmit) {
	t.pieces = append(t.pieces[:0], e.Head)
	for pad := e.Pad; pad > 0; pad -= len(zeros) {
		t.pieces = append(t.pieces, zeros[:min(pad, len(zeros))])
	}
	path := Direct
	if e.Handle != 0 {
		path = Relay
	}
	for _, part := range e.Parts {
		slice := t.loop.outbox.slice(part, path)
		if slice == nil {
			t.loop.reportProblem(fmt.Sprintf("message %d has no bytes %d+%d", part.Msg, part.Offset, part.Length))
			return
		}
		t.pieces = append(t.pieces, slice)
	}
	s := t.stub(e.Stub)
	if s == nil {
		return
	}
	// The core is not told of this error. A stub that is disconnected or full reports that in its own event, and the
	// session retransmits, possibly on another path.
	if err := s.Transmit(e.Handle, t.pieces...); err != nil {
		t.reportDropped(err)
	}
	clear(t.pieces)
}

// BreakDirect cuts all direct connections, as a network failure would. It is for tests and demonstrations: messages
// continue on the relay, and new connections are made.
func (r *Runtime) BreakDirect() {
	r.inbox.put(task(func(l *loop) {
		for _, p := range l.transports.peerStubs() {
			p.stub.Break()
		}
	}))
}

// NetworkChanged tells the runtime that the computer's network has changed, so that it probes all connections at once
// and looks for new direct paths. Without the call, the runtime notices the change some seconds later.
func (r *Runtime) NetworkChanged() {
	r.inbox.put(task(func(l *loop) { l.tell(&engine.NetworkChanged{}) }))
}
