package auth

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

// A Login is one admitted client. Its methods are safe for concurrent use.
type Login struct {
	auth     *Authenticator
	protocol string
	remote   string
	runtime  address.Address // zero unless the protocol is the native one
	internal bool
	caller   bool        // see LoginCaller
	delegate bool        // see Delegate
	device   string      // see Credentials.Device
	full     *LimitError // see Credentials.Full
	began    time.Time
	serial   uint64
	account  *account
	meter    meter
	grant    atomic.Pointer[grant]

	// Guarded by Authenticator.mu.
	connected          bool
	connectedElsewhere bool   // see Import
	clientID           string // see SetClientID
	presentAs          string // the user under which Presence lists this login
	ended              error
	expiry             *time.Timer
	onEnd              func(error)
	onChange           func()
}

// User returns the user with its current permissions, or nil for an anonymous client.
func (l *Login) User() *destinations.User { return l.grant.Load().user }

// Expires returns when the token expires, or the zero time if there is no token.
func (l *Login) Expires() time.Time { return l.grant.Load().expires }

// Internal reports whether the client is the node's own runtime, to which no limits apply.
func (l *Login) Internal() bool { return l.internal }

// OnEnd sets a function that runs once, in its own goroutine, when the client must be disconnected. Its argument is
// ErrExpired, ErrRevoked or ErrDraining.
func (l *Login) OnEnd(f func(error)) {
	l.auth.mu.Lock()
	defer l.auth.mu.Unlock()
	l.onEnd = f
	if l.ended != nil {
		go f(l.ended)
	}
}

// OnChange sets a function that runs, in its own goroutine, when the user's permissions, names or info may change.
func (l *Login) OnChange(f func()) {
	l.auth.mu.Lock()
	defer l.auth.mu.Unlock()
	l.onChange = f
}

// Subscribe counts a new subscription against the limits. held is how many the client already has. Call release when
// the subscription ends, which may be after Close; further calls do nothing. The error is a *LimitError.
func (l *Login) Subscribe(held int) (release func(), err error) {
	a := l.auth
	if l.internal {
		return func() {}, nil
	}
	connection, user := l.quotas()
	if held >= connection.Subscriptions {
		return nil, l.reached(perConnection, subscriptions, connection.Subscriptions)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	account := a.account(l.account.key)
	if user.Subscriptions > 0 && account.subscriptions >= user.Subscriptions {
		return nil, l.reached(perUser, subscriptions, user.Subscriptions)
	}
	account.subscriptions++
	return sync.OnceFunc(func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		account.subscriptions--
		a.prune(account)
	}), nil
}

func (l *Login) limited(err *LimitError) error {
	l.auth.observer.LimitReached(l.client(), err)
	return err
}

func (l *Login) client() Client { return Client{l.protocol, l.remote, l.User().ID()} }

// MayRegister returns why the client may not register a name, or nil.
func (l *Login) MayRegister(name string) error {
	switch {
	case l.internal:
		return nil
	case slices.Contains(l.auth.options.ReservedNames, name):
		return fmt.Errorf("the name %q is reserved for the node", name)
	case name != "" && name == l.grant.Load().proof.object:
		return nil
	}
	return l.auth.rules.Load().names.check(l.grant.Load(), name)
}

// MayActAs reports whether the client may label a registry entry with a user: a bare name, or user://<domain>/<name>. A
// node that admits everyone allows any label that does not name another configured user.
func (l *Login) MayActAs(label, domain string) bool {
	if user := l.User(); user != nil && strings.TrimPrefix(label, "user://"+domain+"/") == user.Name {
		return true
	}
	rules := l.auth.rules.Load()
	label = strings.TrimRight(label, "/")
	return !rules.closed && rules.verifier == nil && rules.users[label[strings.LastIndexByte(label, '/')+1:]] == nil
}

// Refresh replaces the token by another one for the same user. After an error the old token stays in force.
func (l *Login) Refresh(token string) error {
	return l.auth.authenticate(l.client(), proof{token: token}, func(g *grant) error {
		switch {
		case l.ended != nil:
			return l.ended
		case g.user.ID() != l.User().ID():
			return ErrUserChanged
		}
		l.update(g)
		return nil
	})
}

// update puts a grant in force. Authenticator.mu is held.
func (l *Login) update(g *grant) {
	old := l.grant.Swap(g)
	l.updatePresence()
	l.stopExpiry()
	if !g.expires.IsZero() {
		l.expiry = time.AfterFunc(time.Until(g.expires), func() {
			l.auth.mu.Lock()
			defer l.auth.mu.Unlock()
			if l.grant.Load() == g {
				l.end(ErrExpired)
			}
		})
	}
	if old != nil && (!sameAccess(old, g) || l.auth.RestrictsMessaging()) { // any claim may affect auth.messaging
		l.auth.runtimeChanged(l)
		if l.onChange != nil {
			go l.onChange()
		}
	}
}

func sameAccess(x, y *grant) bool {
	a, b := x.user, y.user
	if a == nil || b == nil {
		return a == b
	}
	return a.Name == b.Name && slices.Equal(a.Rights, b.Rights) && slices.Equal(x.names, y.names) &&
		slices.Equal(a.Names, b.Names) && (a.Names == nil) == (b.Names == nil) && a.Info == b.Info
}

func (l *Login) stopExpiry() {
	if l.expiry != nil {
		l.expiry.Stop()
	}
}

// end tells the login's protocol to disconnect the client. Authenticator.mu is held.
func (l *Login) end(cause error) {
	if _, open := l.auth.logins[l]; !open || l.ended != nil {
		return
	}
	l.ended = cause
	l.updatePresence()
	l.stopExpiry()
	if cause != ErrDraining {
		l.auth.runtimeChanged(l)
		if l.connected {
			l.auth.observer.LoginEnded(l.client(), cause)
		}
	}
	if l.onEnd != nil {
		go l.onEnd(cause)
	}
}

// Disconnect stops counting the client as a connection. The login is still watched for expiry and revocation, since a
// runtime may keep its consumers and direct connections without a socket.
func (l *Login) Disconnect() {
	l.auth.mu.Lock()
	defer l.auth.mu.Unlock()
	l.setConnected(false)
}

// setConnected updates the connection counts. Authenticator.mu is held.
func (l *Login) setConnected(connected bool) {
	defer l.updatePresence()
	l.connectedElsewhere = false
	if l.connected == connected || l.internal {
		return
	}
	by := -1
	l.connected = connected
	if connected {
		by = 1
	}
	l.auth.connections += by
	l.account.connections += by
	if l.device != "" {
		l.auth.devices.count(l.deviceKey(), by)
	}
	l.auth.observer.Connections(l.protocol, by)
}

// Close releases the login. Further calls do nothing.
func (l *Login) Close() {
	a := l.auth
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, open := a.logins[l]; !open {
		return
	}
	delete(a.logins, l)
	if a.runtimes[l.runtime] == l {
		delete(a.runtimes, l.runtime)
	}
	l.stopExpiry()
	l.setConnected(false)
	l.account.logins--
	a.prune(l.account)
}

// Bind makes this the login that Authenticator.Runtime returns. Call it once the node has accepted the runtime's open
// request.
func (l *Login) Bind() {
	a := l.auth
	a.mu.Lock()
	defer a.mu.Unlock()
	if old := a.runtimes[l.runtime]; old != nil &&
		(!sameAccess(old.grant.Load(), l.grant.Load()) || a.RestrictsMessaging()) {
		a.runtimeChanged(l)
	}
	a.runtimes[l.runtime] = l
}
