package auth

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/clientid"
	"github.com/hyroute/hyroute/runtime/address"
)

// Options are the settings of an Authenticator that a reload does not change.
type Options struct {
	Internal       address.Address // the node's own runtime
	InternalRooms  address.Address // in a cluster, the node's second runtime, which serves this node's rooms
	ReservedNames  []string        // only Internal may register these
	Observer       Observer        // may be nil
	TrustedProxies []netip.Prefix  // exempt from limits.pendingLogins
	PermitSecret   []byte          // encrypts permits if there is no auth.jwt.secret; nil: a random one
}

// An Authenticator admits clients and tracks their logins. Its methods are safe for concurrent use.
type Authenticator struct {
	options  Options
	observer Observer
	rules    atomic.Pointer[Rules]
	version  atomic.Uint64 // counts changes of rules, keys and logouts; changed with mu held
	failures throttle
	pending  pendingTable
	presence Presence
	logouts  Logouts
	past     pastRules
	hashing  chan struct{} // semaphore that limits the cores used by bcrypt
	changes  chan struct{}

	reviewing sync.Mutex
	delegates sync.Map // maps a delegate's address.Address to the *Login whose credentials it uses

	mu          sync.Mutex
	refusal     error // why nobody is admitted, or nil
	connections int
	lastSerial  uint64
	logins      map[*Login]struct{}
	runtimes    map[address.Address]*Login
	accounts    map[accountKey]*account
	devices     deviceTable
}

// New returns an Authenticator. With nil rules it admits everyone, within the default limits.
func New(rules *Rules, o Options) *Authenticator {
	if rules == nil {
		rules = &Rules{limits: withDefaults(destinations.Limits{}), names: &names{public: []string{"*"}}}
	}
	if o.PermitSecret == nil {
		o.PermitSecret = []byte(rand.Text())
	}
	a := &Authenticator{
		options: o, observer: cmp.Or[Observer](o.Observer, noObserver{}),
		hashing: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)), changes: make(chan struct{}, 1),
		logins: map[*Login]struct{}{}, runtimes: map[address.Address]*Login{}, accounts: map[accountKey]*account{},
		devices: deviceTable{},
	}
	a.pending = pendingTable{auth: a, sources: map[string]*pendingSource{}, remotes: map[string][]*PendingSocket{}}
	a.presence.auth = a
	a.logouts.auth = a
	a.logouts.times = map[string]logout{}
	rules.logouts = &a.logouts
	a.rules.Store(rules)
	return a
}

// Refusing returns an Authenticator that refuses every login with the cause.
func Refusing(cause *LimitError) *Authenticator {
	a := New(nil, Options{})
	a.refusal = cause
	return a
}

// Credentials are what a client of a protocol with passwords presents.
type Credentials struct {
	Protocol string
	Remote   string // host:port
	Name     string // not used with a token, which names the user itself
	Password string // a passcode or a token
	// Device is set if the client ends its user's connection with the same Device. It then takes over its place.
	Device string
	// Full, if not nil, refuses the client unless it takes over a place.
	Full *LimitError
}

// Login admits a client of queues and topics. The error is ErrDenied, ErrDraining, ErrUnavailable or a *LimitError.
func (a *Authenticator) Login(c Credentials) (*Login, error) {
	return a.pending.whileChecking(c.Remote, func() (*Login, error) { return a.checkCredentials(c) })
}

func (a *Authenticator) checkCredentials(c Credentials) (*Login, error) {
	client := Client{c.Protocol, c.Remote, c.Name[:min(len(c.Name), clientid.MaxUserBytes)]}
	var p proof
	switch rules := a.rules.Load(); {
	case rules.verifier != nil && looksLikeToken(c.Password):
		p.token = c.Password
	case rules.restricted:
		var err error
		if p, err = a.checkPasscode(client, c); err != nil {
			return nil, err
		}
	}
	return a.login(&Login{auth: a, protocol: c.Protocol, remote: c.Remote, device: c.Device, full: c.Full}, client, p)
}

func (a *Authenticator) checkPasscode(client Client, c Credentials) (proof, error) {
	// The throttle is checked inside the semaphore, so that parallel guesses cannot all pass it.
	a.hashing <- struct{}{}
	defer func() { <-a.hashing }()
	if err := a.throttled(client); err != nil {
		return proof{}, err
	}
	p, err := a.rules.Load().checkPasscode(c.Name, c.Password)
	if err != nil {
		return p, a.failed(client, err)
	}
	return p, nil
}

// Open admits a runtime whose key the node has verified. The token may be empty. Errors are those of Login.
func (a *Authenticator) Open(url address.Address, token, remote string) (*Login, error) {
	l := &Login{auth: a, protocol: destinations.Native, remote: remote, runtime: url}
	if url == a.options.Internal || url == a.options.InternalRooms && !url.IsZero() {
		l.internal = true
		l.account = &account{}
		l.grant.Store(&grant{})
		return l, nil
	}
	if principal, ok := a.delegates.Load(url); ok {
		return principal.(*Login).openDelegate(url)
	}
	p := proof{token: token, runtime: url.ID(), object: clientid.ObjectAt(remote)}
	client := Client{Protocol: l.protocol, Remote: remote}
	return a.pending.whileChecking(remote, func() (*Login, error) { return a.login(l, client, p) })
}

func (a *Authenticator) login(l *Login, client Client, p proof) (*Login, error) {
	if err := a.authenticate(client, p, func(g *grant) error { return a.admit(l, g) }); err != nil {
		return nil, err
	}
	if ignored := l.grant.Load().ignored; ignored != nil {
		a.observer.ClaimIgnored(l.client(), ignored)
	}
	return l, nil
}

// authenticate evaluates credentials and, if they are valid, calls accept with mu held. Tokens and keys cannot be
// guessed, so valid ones pass even from an address that is throttled.
func (a *Authenticator) authenticate(client Client, p proof, accept func(*grant) error) error {
	for {
		version := a.version.Load()
		g, err := a.rules.Load().evaluate(p)
		if errors.Is(err, errUnknownKey) {
			if err := a.awaitKey(client, p.token); err != nil {
				return err
			}
			g, err = a.rules.Load().evaluate(p)
		}
		if refusal, known := errors.AsType[userRefusal](err); known {
			client.User = refusal.user
			err = refusal.error
		}
		if err != nil && !mayBeGuess(p, err) {
			a.observer.LoginFailed(client, err)
			return err
		} else if err != nil {
			return a.failed(client, err)
		}
		a.mu.Lock()
		if version == a.version.Load() { // otherwise the review of a reload would miss this grant
			defer a.mu.Unlock()
			return accept(g)
		}
		a.mu.Unlock()
	}
}

func (a *Authenticator) throttled(c Client) error {
	limit := a.rules.Load().limits.FailedLogins
	if !a.failures.blocked(clientid.Source(c.Remote), c.User, limit) {
		return nil
	}
	err := &LimitError{"limits.failedLogins", limit}
	a.observer.LimitReached(c, err)
	return err
}

func (a *Authenticator) failed(c Client, cause error) error {
	a.observer.LoginFailed(c, cause)
	if err := a.throttled(c); err != nil {
		return fmt.Errorf("%w (%v)", err, cause)
	}
	a.failures.fail(clientid.Source(c.Remote), c.User)
	return cause
}

// admit applies the connection limits. mu is held.
func (a *Authenticator) admit(l *Login, g *grant) error {
	if a.refusal != nil {
		return a.refusal
	}
	key := accountKey{user: g.user.ID()}
	if g.user == nil {
		key.source = clientid.Source(l.remote)
	}
	l.account = a.account(key)
	l.began = time.Now()
	a.lastSerial++
	l.serial = a.lastSerial
	defer a.prune(l.account)
	l.grant.Store(g)
	if !l.delegate && !l.caller {
		if err := a.connect(l); err != nil {
			return err
		}
	}
	a.logins[l] = struct{}{}
	l.account.logins++
	l.update(g)
	return nil
}

// connect counts a login as a connection, if the limits allow it. mu is held.
func (a *Authenticator) connect(l *Login) error {
	all := a.connections
	own := l.account.connections
	if a.replaces(l) {
		all--
		own--
	} else if l.full != nil {
		return l.limited(l.full)
	}
	limit := a.rules.Load().limits.Connections
	switch _, user := l.quotas(); {
	case all >= limit:
		return l.limited(&LimitError{"limits.connections", limit})
	case user.Connections > 0 && own >= user.Connections:
		return l.reached(perUser, connections, user.Connections)
	}
	l.setConnected(true)
	return nil
}

// replaces reports whether a new login ends a connection of the same client, which may be dead. mu is held.
func (a *Authenticator) replaces(l *Login) bool {
	old := a.runtimes[l.runtime]
	return old != nil && old.connected && old.account == l.account || a.devices[l.deviceKey()] > 0
}

// account finds or creates an account. mu is held.
func (a *Authenticator) account(key accountKey) *account {
	if a.accounts[key] == nil {
		a.accounts[key] = &account{key: key}
	}
	return a.accounts[key]
}

// prune deletes an unused account once its rate meter is empty, so that reconnecting does not reset a rate limit. mu is
// held.
func (a *Authenticator) prune(acct *account) {
	if acct.logins > 0 || acct.subscriptions > 0 || acct.pruning {
		return
	}
	debt := acct.untilEmpty()
	if debt == 0 {
		delete(a.accounts, acct.key)
		return
	}
	acct.pruning = true
	time.AfterFunc(debt, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		acct.pruning = false
		a.prune(acct)
	})
}

// Runtime returns the login under which a runtime may use queues and topics. The caller does not close it.
func (a *Authenticator) Runtime(url address.Address) (*Login, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	rules := a.rules.Load()
	l := a.runtimes[url]
	if l == nil { // the runtime's request came through a peer node, or outlived its session
		g, err := rules.evaluate(proof{runtime: url.ID()})
		if err != nil {
			return nil, err
		}
		l = a.untracked(destinations.Native, g.user)
	}
	if errors.Is(l.ended, ErrDenied) {
		return nil, l.ended
	}
	if err := l.MayUseDestinations(); err != nil {
		return nil, err
	}
	return l, nil
}

func (a *Authenticator) untracked(protocol string, user *destinations.User) *Login {
	l := &Login{auth: a, protocol: protocol, account: &account{key: accountKey{user: user.ID()}}}
	l.grant.Store(&grant{user: user})
	return l
}

// RuntimeChanges returns a channel that signals when Runtime may grant some runtime fewer permissions than before. The
// channel supports only one receiver.
func (a *Authenticator) RuntimeChanges() <-chan struct{} { return a.changes }

func (a *Authenticator) runtimeChanged(l *Login) {
	if l.runtime.IsZero() {
		return
	}
	select {
	case a.changes <- struct{}{}:
	default:
	}
}

// AllowsAnonymous reports whether a runtime may open without a login.
func (a *Authenticator) AllowsAnonymous() bool { return !a.rules.Load().closed }

// IsPublic reports whether every client may register a name.
func (a *Authenticator) IsPublic(name string) bool {
	return !slices.Contains(a.options.ReservedNames, name) && a.rules.Load().names.isPublic(name)
}

// Apply puts new rules in force, for connected clients too. A Rules value must be applied only once.
func (a *Authenticator) Apply(rules *Rules) {
	if next := rules.verifier; next != nil && next.keys.remote() {
		if old := a.rules.Load().verifier; old != nil && old.keys.source == next.keys.source {
			next.keys.loaded.Store(old.keys.loaded.Load()) // in case the issuer is down now
		}
		if _, err := next.keys.refresh(context.Background()); err != nil {
			a.observer.KeysUnavailable(err)
		}
	}
	rules.noteRemovals(a.rules.Load())
	a.past.add(a.rules.Load())
	rules.logouts = &a.logouts
	a.rules.Store(rules)
	a.review()
}

// RefreshKeys reads the JWKS again, and ends the logins whose key is no longer in it.
func (a *Authenticator) RefreshKeys(ctx context.Context) {
	v := a.rules.Load().verifier
	if v == nil {
		return
	}
	if changed, err := v.keys.refresh(ctx); changed {
		a.review()
	} else if err != nil && ctx.Err() == nil {
		a.observer.KeysUnavailable(err)
	}
}

// awaitKey waits until the JWKS has been read again after a token with an unknown key arrived. Only then can the token
// be called invalid. awaitKey returns nil at once if no JWKS could have the key.
func (a *Authenticator) awaitKey(c Client, token string) error {
	for since := time.Now(); ; {
		v := a.rules.Load().verifier
		if v == nil || !v.keys.mayGain(token) {
			return nil
		}
		switch changed, cooldown, err := v.keys.refreshSince(since); {
		case err != nil:
			a.observer.KeysUnavailable(err)
			return ErrUnavailable
		case cooldown > 0:
			if err := a.throttled(c); err != nil { // a source of many bad tokens must not keep sockets waiting
				return err
			}
			time.Sleep(cooldown)
		case changed:
			a.review()
			return nil
		default:
			return nil
		}
	}
}

// KeysLoaded reports whether the configured JWKS has been read at least once. It is true if none is configured.
func (a *Authenticator) KeysLoaded() bool {
	v := a.rules.Load().verifier
	return v == nil || v.keys.ready()
}

// review evaluates every login again, and ends those that are no longer valid. Signatures are verified without mu.
func (a *Authenticator) review() {
	a.reviewing.Lock()
	defer a.reviewing.Unlock()
	a.mu.Lock()
	a.version.Add(1)
	logins := slices.Collect(maps.Keys(a.logins))
	a.mu.Unlock()
	for _, l := range logins {
		old := l.grant.Load()
		g, err := a.rules.Load().evaluate(old.proof)
		a.mu.Lock()
		switch _, open := a.logins[l]; {
		case !open || l.ended != nil || l.grant.Load() != old:
		case errors.Is(err, ErrExpired):
			l.end(ErrExpired)
		case err != nil || old.user != nil && old.user.Name != g.user.ID():
			l.end(ErrRevoked)
		default:
			l.update(g)
		}
		a.mu.Unlock()
	}
}

// Drain refuses new logins and ends all existing ones with ErrDraining.
func (a *Authenticator) Drain() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refusal = ErrDraining
	for l := range a.logins {
		l.end(ErrDraining)
	}
}
