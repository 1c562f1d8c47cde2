package p2p

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/logging"
	"github.com/pion/transport/v5"
	"github.com/pion/webrtc/v4"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
	"github.com/hyroute/hyroute/stubs"
)

// DefaultMaxConnections is the default limit on an endpoint's concurrent peer connections.
const DefaultMaxConnections = 64

// maxExtras is how many of an endpoint's connections may be extra ones, for bulk data.
const maxExtras = 32

// Timeouts and limits of a connection.
const (
	// serversWait limits the wait for ICE servers. The node that provides them may be down while another node relays
	// the signals.
	serversWait = 3 * time.Second
	// keepAlive is how often ICE checks an idle path, as in RFC 7675. Sessions detect a dead path themselves.
	keepAlive = 5 * time.Second
	// iceDisconnected is the silence after which ICE enters the disconnected state, which the stub ignores.
	iceDisconnected = 12 * time.Second
	// iceFailed is the further silence after which ICE fails. It is long because failure is final, and a path should
	// recover by itself from an outage of ten seconds.
	iceFailed = 53 * time.Second
	// maxChecks is the number of connectivity checks, at five a second, before ICE gives up on a candidate pair. The
	// checks last until the connection fails, so that a path that was down at first is found when it recovers.
	maxChecks = 5 * uint16((iceDisconnected+iceFailed)/time.Second)
	// maxRTO caps SCTP's retransmission timeout, and so how long SCTP takes to notice that a path has recovered.
	maxRTO = 2500 * time.Millisecond
	// receiveBuffer is the size of SCTP's receive buffer. Measured on loopback, 256 KiB halves the throughput, and more
	// than 4 MiB gains nothing.
	receiveBuffer = 4 << 20
	// maxMessageSize is the size of the largest message that the peer may send. It must be at least stubs.MaxFrame.
	maxMessageSize = 64 << 10
)

// Options configures an Endpoint. Runtime, Key and Send are required.
type Options struct {
	Runtime address.Address // this runtime's URL
	Key     *identity.Key   // the key that Runtime is derived from
	// Send sends a JSON message to peer through a node. It must be safe for concurrent use and must not block.
	Send func(peer address.Address, e message.Envelope) error
	// MaxConnections limits the concurrent peer connections; 0 means DefaultMaxConnections.
	MaxConnections int
	// ConnectionsPerPeer limits the connections that bulk data to one peer uses; 0 means MaxConnectionsPerPeer.
	ConnectionsPerPeer int
	// Loopback uses only loopback addresses and turns off multicast DNS. It is for tests and for demos without a
	// network.
	Loopback bool
	// RelayOnly connects only through TURN servers. Peers then do not learn this computer's addresses, and no direct
	// paths are tried, which a strict network would drop.
	RelayOnly bool
	// Net creates the sockets; nil means the system's network. Setting it turns off multicast DNS.
	Net transport.Net
}

// Endpoint manages the direct connections of one runtime. Its methods are safe for concurrent use, and only Close
// blocks.
type Endpoint struct {
	options       Options
	api           *webrtc.API
	closeTimeouts closeTimeouts
	beforeClose   func() // called before a peer connection is closed; tests in virtual time need it

	mu       sync.Mutex
	awaited  chan struct{} // closed by SetICEServers; nil if connections need not wait
	servers  []webrtc.ICEServer
	stubs    map[attemptOf]*Stub
	extras   []*Stub // oldest first; they count against MaxConnections too
	failures map[address.Address]*Failure
	waiting  waitingRoom
	lastID   uint64
	closed   bool

	previousServers []webrtc.ICEServer // those that servers has replaced
}

// attemptOf identifies a connection attempt. Each runtime numbers its own attempts, so the key includes the peer.
type attemptOf struct {
	peer    address.Address
	attempt uint64
}

// New returns an Endpoint without connections.
func New(o Options) (*Endpoint, error) {
	if !o.Runtime.IsRuntime() || o.Key == nil || o.Send == nil {
		return nil, errors.New("p2p: Options.Runtime, Key and Send are required")
	}
	if o.MaxConnections == 0 {
		o.MaxConnections = DefaultMaxConnections
	}
	if o.ConnectionsPerPeer == 0 {
		o.ConnectionsPerPeer = MaxConnectionsPerPeer
	}
	e := &Endpoint{
		options:       o,
		closeTimeouts: defaultCloseTimeouts,
		beforeClose:   func() {},
		stubs:         map[attemptOf]*Stub{},
		failures:      map[address.Address]*Failure{},
	}
	e.api = newAPI(e.settings())
	return e, nil
}

func (e *Endpoint) settings() webrtc.SettingEngine {
	o := e.options
	var s webrtc.SettingEngine
	s.DetachDataChannels()
	s.DisableActiveTCP(true) // a peer must not be able to make this runtime open TCP connections
	s.SetPrflxAcceptanceMinWait(0)
	s.SetSCTPMaxReceiveBufferSize(receiveBuffer)
	s.SetSCTPMaxMessageSize(maxMessageSize)
	s.SetSCTPRTOMax(maxRTO)
	s.SetICETimeouts(iceDisconnected, iceFailed, keepAlive)
	s.SetICEMaxBindingRequests(maxChecks)
	s.SetICEMulticastDNSMode(ice.MulticastDNSModeQueryOnly)
	s.LoggerFactory = &logging.DefaultLoggerFactory{Writer: io.Discard, DefaultLogLevel: logging.LogLevelDisabled}
	var network transport.Net = newSystemNet()
	if o.Loopback {
		s.SetIncludeLoopbackCandidate(true)
		s.SetIPFilter(func(ip net.IP) bool { return ip.IsLoopback() })
		s.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	}
	if o.Net != nil {
		network = o.Net
		s.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled) // multicast DNS would bypass Net
	}
	s.SetNet(releasingNet{network, e.passwords})
	return s
}

// newAPI returns an API without codecs and interceptors, which data channels do not need.
func newAPI(settings webrtc.SettingEngine) *webrtc.API {
	return webrtc.NewAPI(
		webrtc.WithSettingEngine(settings),
		webrtc.WithMediaEngine(&webrtc.MediaEngine{}),
		webrtc.WithInterceptorRegistry(&interceptor.Registry{}),
	)
}

// SetICEServers sets the STUN and TURN servers for later connections and ICE restarts.
func (e *Endpoint) SetICEServers(list []stubs.ICEServer) {
	var servers []webrtc.ICEServer
	for _, s := range list {
		servers = append(servers, webrtc.ICEServer{URLs: s.URLs, Username: s.Username, Credential: s.Credential})
	}
	e.mu.Lock()
	e.previousServers = e.servers
	e.servers = servers
	if e.awaited != nil {
		close(e.awaited)
		e.awaited = nil
	}
	e.mu.Unlock()
}

// ExpectICEServers makes new connections wait for the next SetICEServers, for up to 3 s. A runtime may dial before its
// node has answered the open, and a connection that begins without the right servers cannot cross a NAT.
func (e *Endpoint) ExpectICEServers() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.awaited == nil {
		e.awaited = make(chan struct{})
	}
}

// awaitServers waits as ExpectICEServers describes. It returns false if cancel is closed during the wait.
func (e *Endpoint) awaitServers(cancel <-chan struct{}) bool {
	e.mu.Lock()
	awaited := e.awaited
	e.mu.Unlock()
	if awaited != nil {
		select {
		case <-awaited:
		case <-time.After(serversWait):
		case <-cancel:
			return false
		}
	}
	return true
}

// configuration returns the WebRTC configuration with the current ICE servers.
func (e *Endpoint) configuration() webrtc.Configuration {
	e.mu.Lock()
	defer e.mu.Unlock()
	c := webrtc.Configuration{ICEServers: e.servers}
	if e.options.RelayOnly {
		c.ICETransportPolicy = webrtc.ICETransportPolicyRelay
	}
	return c
}

// Dial starts a connection to peer and sends it an offer. sink receives the stub's events: Created, InProgress, then
// Live and frames, and finally Disconnected if the stub was live or Failed if it was not.
func (e *Endpoint) Dial(peer address.Address, attempt uint64, sink func(stubs.Event)) *Stub {
	return e.start(peer, attempt, sink, true)
}

// Answer starts a connection from the offer that peer sent for this attempt. If there is no such offer, the stub
// reports Failed. sink receives the same events as with Dial.
func (e *Endpoint) Answer(peer address.Address, attempt uint64, sink func(stubs.Event)) *Stub {
	return e.start(peer, attempt, sink, false)
}

// newStub returns a stub that is neither registered nor running.
func (e *Endpoint) newStub(id attemptOf, dial bool, sink func(stubs.Event)) *Stub {
	s := &Stub{
		endpoint: e,
		id:       id,
		dials:    dial,
		sink:     sink,
		reports:  true,
		work:     make(chan struct{}, 1),
		low:      make(chan struct{}, 1),
		closing:  make(chan struct{}),
		done:     make(chan struct{}),
		since:    time.Now(),
	}
	s.first = s
	s.extras.first = s
	s.bulk.first = s
	return s
}

func (e *Endpoint) start(peer address.Address, attempt uint64, sink func(stubs.Event), dial bool) *Stub {
	s := e.newStub(attemptOf{peer, attempt}, dial, sink)
	e.mu.Lock()
	early := e.waiting.take(s.id)
	switch {
	case e.closed:
		s.refusal = stubs.Changed{Status: stubs.Failed, Reason: "closed"}
	case len(e.stubs) >= e.options.MaxConnections:
		s.refusal = stubs.Changed{Status: stubs.Failed, Reason: "too-many", Err: fmt.Errorf("p2p: the limit of %d peer connections is reached", len(e.stubs))}
	case e.stubs[s.id] != nil:
		s.refusal = stubs.Changed{Status: stubs.Failed, Reason: "repeated", Err: errors.New("p2p: a connection already exists for this attempt")}
	case !dial && early.offer == "":
		s.refusal = stubs.Changed{Status: stubs.Failed, Reason: "no-offer", Err: errors.New("p2p: no offer was received for this attempt")}
	default:
		s.offer = early.offer
		s.early = early.candidates
		if !dial {
			s.sender.Store(&early.sender)
		}
		e.stubs[s.id] = s
		e.makeRoom()
	}
	e.mu.Unlock()
	go s.run()
	return s
}

// makeRoom ends the newest extra connection if a first one needs its place. The caller holds e.mu.
func (e *Endpoint) makeRoom() {
	if len(e.stubs)+len(e.extras) <= e.options.MaxConnections {
		return
	}
	last := len(e.extras) - 1
	e.extras[last].Break()
	e.extras = slices.Delete(e.extras, last, last+1)
}

// admitExtra registers an extra connection, and reports whether the limits left room for it.
func (e *Endpoint) admitExtra(s *Stub) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed || len(e.extras) >= maxExtras || len(e.stubs)+len(e.extras) >= e.options.MaxConnections {
		return false
	}
	e.extras = append(e.extras, s)
	return true
}

// forget unregisters a stub that has ended.
func (e *Endpoint) forget(s *Stub) {
	e.mu.Lock()
	e.extras = slices.DeleteFunc(e.extras, func(other *Stub) bool { return other == s })
	if e.stubs[s.id] == s {
		delete(e.stubs, s.id)
	}
	e.mu.Unlock()
}

// Revoke breaks all connections to a peer whose login has ended, and forgets its unanswered offers.
func (e *Endpoint) Revoke(peer address.Address) {
	e.mu.Lock()
	e.waiting.drop(peer)
	all := slices.Collect(maps.Values(e.stubs))
	e.mu.Unlock()
	for _, s := range all {
		if s.id.peer == peer {
			s.Break()
		}
	}
}

// Close closes all stubs and waits until they are done.
func (e *Endpoint) Close() {
	e.mu.Lock()
	e.closed = true
	e.waiting = waitingRoom{}
	var open []*Stub
	for _, s := range e.stubs {
		open = append(open, s)
	}
	e.mu.Unlock()
	for _, s := range open {
		s.Close()
	}
	for _, s := range open {
		<-s.Done()
	}
}
