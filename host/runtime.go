package host

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host/internal/streams"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/nodeurl"
	"github.com/hyroute/hyroute/internal/tokenuser"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/message"
	"github.com/hyroute/hyroute/stubs"
)

var errAddressInUse = errors.New("this runtime already has an endpoint at the address")

func milli(i engine.Instant) time.Duration { return time.Duration(i) * time.Millisecond }

// A Runtime is a client of a node. It has an address, and exchanges messages with other runtimes. Its methods are safe
// for concurrent use.
type Runtime struct {
	options  Options
	owner    *tokenuser.Owner
	clock    *sleepClock
	node     *url.URL // the first of nodeURLs
	nodeURLs string
	domain   string          // owned by the loop; other goroutines read home
	url      address.Address // owned by the loop, like domain
	home     atomic.Pointer[home]
	own      *Endpoint
	inbox    *inbox
	watchers watchers
	nodes    nodeTable
	links    linkStates
	workers  workerTable
	streams  *streams.Layer
	layers   *layers
	alive    context.Context // cancelled when the loop has ended
	lastID   atomic.Uint64
	lastRead atomic.Pointer[parsedAddress]
	closing  atomic.Bool
	done     chan struct{}
	loop     *loop
	restored []*Restored

	keyLasts         bool // the key was supplied or stored
	warnedOfSpelling atomic.Bool
}

// home holds the domain and the URL under which a runtime is registered, for goroutines that do not own the loop. The
// values change once if the domain was guessed wrong.
type home struct{ domain, url string }

// Connect starts a runtime that uses the node at nodeURL. For a cluster, nodeURL may list several nodes, separated by
// commas, which are tried in turn.
//
// Connect succeeds even if the node is down, and the runtime keeps trying to reach it. Without Options.Domain the
// runtime then guesses the domain, so its addresses are final only once Ready returns nil.
//
// With Options.Store, Connect resumes the previous run, or fails with NotStored if the store cannot be used. Connect
// also fails if the server is not a node, or serves another domain. The error is an *Error, or that of ctx.
func Connect(ctx context.Context, nodeURL string, o Options) (*Runtime, error) {
	u, urls, err := readURLs(nodeURL)
	if err != nil {
		return nil, err
	}
	if err := o.check(); err != nil {
		return nil, err
	}
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if hooks := o.Internal.Node; hooks != nil {
		o.open = (&serverCore{hooks: hooks}).open
	}
	givenDomain := o.Domain
	storage, previous, err := o.openStore()
	if err != nil {
		return nil, err
	}
	owner, err := o.bindToUser(ctx, previous != nil)
	if err != nil {
		storage.end()
		return nil, err
	}
	storedGuess := previous != nil && storeHasGuess(o.Store)
	if storedGuess {
		o.Domain = givenDomain
	}
	owned := o.Key != nil // the key was supplied or stored, so its owner can use it outside this program
	if !owned {
		if o.Key, err = identity.New(); err != nil {
			return nil, err
		}
	}
	socket, domain, dialErr, err := findDomain(ctx, u, urls, &o)
	if err != nil {
		storage.end()
		return nil, err
	}
	if storedGuess {
		// The stored core starts in the guessed domain; reopen corrects a wrong guess.
		domain = previous.runtime.Domain()
	}
	r := &Runtime{options: o, node: u, nodeURLs: urls, domain: domain, inbox: newInbox(), done: make(chan struct{})}
	r.owner = owner
	r.clock = newSleepClock(o.Clock)
	// Request IDs start at a random number. A late reply to an earlier owner of a name is delivered to the name's
	// current owner, and must not match one of that owner's requests.
	r.lastID.Store(mathrand.Uint64N(1 << 29))
	r.layers = newLayers(r)
	r.watchers.first = r.watchers.add()
	if dialErr != nil {
		r.links.set(domain, linkState{err: dialErr})
		r.watchers.notify(NodeChanged{
			Domain: domain, Status: stubs.Disconnected.String(), Reason: "unreachable", Err: dialErr,
		})
	}
	if err := r.begin(socket, storage, previous, storedGuess || dialErr != nil && o.Domain == ""); err != nil {
		storage.end()
		if socket != nil {
			socket.Close()
		}
		return nil, err
	}
	r.keyLasts = owned
	if owned {
		if _, err := r.registerInternal(r.URL()+"/"+explainEndpoint, r.explainToOwner); err != nil {
			r.Close()
			return nil, err
		}
	}
	if o.Listener != nil {
		r.Listen(o.Listener)
	}
	return r, nil
}

// findDomain connects to the node and returns the domain that it serves. If the node is unreachable, socket is nil,
// away is the dial error, and the domain is Options.Domain or else a guess from the URL.
func findDomain(
	ctx context.Context, u *url.URL, urls string, o *Options,
) (socket *stubs.Socket, domain string, dialErr, err error) {
	attempt := ctx
	if limit := o.Internal.FirstDial; limit > 0 {
		var cancel context.CancelFunc
		attempt, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	socket, err = stubs.Dial(attempt, urls, o.Dial)
	switch {
	case err == nil:
		if err := o.checkDomain(socket.Domain(), u); err != nil {
			socket.Close()
			return nil, "", nil, err
		}
		return socket, socket.Domain(), nil, nil
	case ctx.Err() != nil:
		return nil, "", nil, contextError(ctx)
	case errors.Is(err, stubs.ErrUnsupportedNode), errors.Is(err, stubs.ErrOldNode):
		return nil, "", nil, &Error{Code: NoMessageNode, Err: err}
	case o.Domain != "":
		return nil, o.Domain, err, nil
	}
	return nil, likelyDomain(u), err, nil
}

// begin creates the core and starts the loop's goroutine. storage is nil without a store, and previous is nil unless
// the store holds a previous run.
func (r *Runtime) begin(socket *stubs.Socket, storage *persistence, previous *previousRun, guessed bool) error {
	r.loop = newLoop(r, socket, storage, guessed)
	r.layers.port.opening.Store(socket != nil && !guessed)
	if socket != nil {
		r.layers.port.firstTopics = socket.Topics()
	}
	if err := r.loop.setDomain(r.domain); err != nil {
		return err
	}
	own, err := readAddress(cmp.Or(r.options.Name, r.url.ID()), r.domain)
	if err != nil {
		return err
	}
	r.own = newEndpoint(r, own)
	if err := markGuess(r.options.Store, guessed); err != nil {
		return &Error{Code: NotStored, Err: err}
	}
	// With a store or a trace, only the loop's goroutine may run the loop. Senders and socket readers should not block
	// on disk writes, and may hold a lock that the trace's writer needs.
	r.inbox.ownGoroutineOnly = storage != nil || r.options.Trace != nil
	effects, err := r.loop.startCore(previous)
	if err != nil {
		return err
	}
	if rules := r.options.Policy; rules != "" {
		r.loop.tell(r.loop.policy.give(0, rules))
	}
	// Register the runtime's own endpoint before any input is processed. Otherwise, messages in flight to a restarting
	// program would be refused until the endpoint exists.
	registerInput{r.own, make(chan error, 1)}.apply(r.loop)
	var stop context.CancelFunc
	r.alive, stop = context.WithCancel(context.Background())
	go func() {
		defer close(r.done)
		defer stop()
		r.loop.run(effects)
		r.closing.Store(true)
		r.loop.shutDown()
		recentRuns.end(r.url, wallOf(r.options.Clock()))
	}()
	return nil
}

// setDomain derives the runtime URL, and everything that depends on it, from the domain.
func (l *loop) setDomain(domain string) error {
	r := l.runtime
	o := &l.runtime.options
	own, err := o.Key.RuntimeURL(domain)
	if err != nil {
		return &Error{Code: BadAddress, Err: err}
	}
	if err := l.transports.open(own); err != nil {
		return err
	}
	l.claims = newClaims(own)
	r.domain = domain
	r.url = own
	r.home.Store(&home{domain, own.String()})
	return nil
}

// maxEntries limits the remote addresses that the core caches, and the local addresses that it listens at. The limit
// in a browser is 100,000.
const maxEntries = 1_000_000

// startCore creates the core. If previous is not nil, the core is restored from the previous run. Otherwise the core is
// new, and startCore returns its initial effects.
func (l *loop) startCore(previous *previousRun) ([]engine.Effect, error) {
	var seed [8]byte
	rand.Read(seed[:]) // never fails
	o := &l.runtime.options
	config := engine.Config{
		Runtime: l.runtime.url, Wall: recentRuns.begin(l.runtime.url, o.Clock), Seed: binary.BigEndian.Uint64(seed[:]),
		Domains: slices.Sorted(maps.Keys(o.Nodes)), Direct: !o.NoDirect, Entries: maxEntries,
	}
	now := l.runtime.clock.now()
	if previous != nil {
		// The core's clock continues from the stored instant, plus the wall-clock time that has passed since. Nothing
		// is added if the wall clock was set back.
		at := previous.numbers.now + max(config.Wall, previous.numbers.wall) - previous.numbers.wall
		l.clock.begin(now, engine.Instant(at))
		l.trace = newTrace(o.Trace, nil, nil)
		l.tell(&engine.Restored{Wall: config.Wall, Seed: config.Seed, Domains: config.Domains, Direct: config.Direct})
		err := l.persistence.restore(previous)
		if err != nil && l.core != nil {
			l.core.Close()
		}
		return nil, err
	}
	m, effects, err := o.newCore(config)
	if err != nil {
		return nil, fmt.Errorf("host: start the core: %w", err)
	}
	l.core = m
	l.trace = newTrace(o.Trace, &config, effects)
	l.clock.begin(now, 1)
	if err := l.persistence.storeState(); err != nil {
		return nil, errors.Join(&Error{Code: NotStored, Err: err}, m.Close())
	}
	return effects, nil
}

// Address returns the address at which others reach this runtime.
func (r *Runtime) Address() string { return r.own.Address() }

// URL returns runtime://<domain>/<ID>, which other runtimes see as Peer. The ID is derived from the key.
func (r *Runtime) URL() string { return r.home.Load().url }

// Domain returns the node's domain.
func (r *Runtime) Domain() string { return r.home.Load().domain }

// Close ends the runtime. It first delivers the pending messages and states of rooms, and the acknowledgements of
// consumers. It gives up on those after 10 s without progress, or 1 s without a node; the error then has the Reason
// "undelivered" and names what remains. Close then waits up to a second for other messages, and fails the rest with
// Closed. Without Options.Store it notifies peers and nodes; with a store it saves the state for the next run instead.
// Listeners may still be running when Close returns.
func (r *Runtime) Close() error {
	r.finishListeners()
	err := r.layers.close()
	r.closing.Store(true)
	r.inbox.put(closing)
	<-r.done
	return err
}

// Done returns a channel that is closed when the runtime has closed, or its core has failed.
func (r *Runtime) Done() <-chan struct{} { return r.done }

func (r *Runtime) newID() uint64 { return r.lastID.Add(1) }

// nodeURL returns the URL of a domain's node. For the runtime's own domain, the result may be a comma-separated list.
func (r *Runtime) nodeURL(domain string) string {
	if domain == r.Domain() {
		return r.nodeURLs
	}
	if u := r.options.Nodes[domain]; u != "" {
		return u
	}
	if u, err := nodeurl.Read(domain); err == nil && r.node.Scheme == "ws" {
		return u.String() // a public name gets TLS, also from a client of a local node
	}
	return "wss://" + domain + "/ws"
}

// sendSignal sends a WebRTC signalling message through the node of the peer's domain if the runtime has a transport to
// that node, and otherwise through the runtime's own node.
func (r *Runtime) sendSignal(peer address.Address, e message.Envelope) error {
	n := r.nodes.get(peer.Domain(), r.Domain())
	if n == nil {
		return &Error{Code: NoMessageNode}
	}
	return n.Send(e)
}

// nodeTable holds the node transports by domain, for goroutines that must not wait for the loop.
type nodeTable struct {
	mu    sync.Mutex
	nodes map[string]*stubs.Node
}

func (t *nodeTable) set(domain string, n *stubs.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.nodes == nil {
		t.nodes = map[string]*stubs.Node{}
	}
	t.nodes[domain] = n
}

// remove deletes the entry for domain, unless another transport has already replaced n.
func (t *nodeTable) remove(domain string, n *stubs.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.nodes[domain] == n {
		delete(t.nodes, domain)
	}
}

// get returns the transport for domain, or else the one for the fallback domain otherwise, or else nil.
func (t *nodeTable) get(domain, otherwise string) *stubs.Node {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.nodes[domain]; n != nil {
		return n
	}
	return t.nodes[otherwise]
}
