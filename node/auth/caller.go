package auth

import (
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

// noRuntime is the runtime ID in the proof of a LoginCaller client. It gives a caller without a token the permissions
// of a runtime with an unknown key.
const noRuntime = "-"

// LoginCaller admits a client that makes single calls, as over HTTP. The token may be empty. The client counts as a
// connection only from Login.Connect to Login.Disconnect. Errors are those of Login.
func (a *Authenticator) LoginCaller(protocol, token, remote string) (*Login, error) {
	l := &Login{auth: a, protocol: protocol, remote: remote, caller: true}
	return a.login(l, Client{Protocol: protocol, Remote: remote}, proof{token: token, runtime: noRuntime})
}

// Connect counts the client as a connection until Disconnect or Close. The error is that of Err, or a *LimitError.
func (l *Login) Connect() error {
	a := l.auth
	a.mu.Lock()
	defer a.mu.Unlock()
	if l.ended != nil || l.connected {
		return l.ended
	}
	return a.connect(l)
}

// Err returns why the login has ended, as OnEnd reports it, or nil.
func (l *Login) Err() error {
	l.auth.mu.Lock()
	defer l.auth.mu.Unlock()
	return l.ended
}

// MayUseDestinations returns why the client may not use queues, topics and rooms at all, or nil.
func (l *Login) MayUseDestinations() error {
	if l.User() == nil && l.auth.rules.Load().restricted {
		return ErrLoginRequired
	}
	return nil
}

// Delegate lets a runtime in this process open with the credentials of this login, until withdraw is called. That
// runtime counts against no limit, so code that sends through it must call Allow on this login.
func (l *Login) Delegate(url address.Address) (withdraw func()) {
	l.auth.delegates.Store(url, l)
	return func() { l.auth.delegates.Delete(url) }
}

// UserClaim returns the configured claim that has a token's user, or "" for the default.
func (a *Authenticator) UserClaim() string {
	if v := a.rules.Load().verifier; v != nil {
		return v.config.Claims.User
	}
	return ""
}

// Delegated reports whether the login is that of a runtime which was opened through Delegate.
func (l *Login) Delegated() bool { return l.delegate }

func (l *Login) openDelegate(url address.Address) (*Login, error) {
	d := &Login{auth: l.auth, protocol: destinations.Native, remote: l.remote, runtime: url, delegate: true}
	return l.auth.login(d, l.client(), l.grant.Load().proof)
}
