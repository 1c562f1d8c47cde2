package auth

import (
	"time"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/clientid"
	"github.com/hyroute/hyroute/runtime/address"
)

// A RemoteLogin describes a runtime's login to the other nodes of a cluster.
type RemoteLogin struct {
	Remote   string             `json:"remote"`
	User     *destinations.User `json:"user,omitzero"`
	Token    string             `json:"token,omitzero"`  // to check the login again after a reload
	Signer   string             `json:"signer,omitzero"` // fingerprint of the token's key, for Login.Permit
	Expires  time.Time          `json:"expires,omitzero"`
	Revoked  bool               `json:"revoked,omitzero"`
	Delegate bool               `json:"delegate,omitzero"` // see Login.Delegate
	// Connected is set by the importer. Presence then lists the runtime until Login.Disconnect or Login.Close.
	Connected bool `json:"-"`
}

// Export describes the login as it is now.
func (l *Login) Export() RemoteLogin {
	l.auth.mu.Lock()
	defer l.auth.mu.Unlock()
	g := l.grant.Load()
	r := RemoteLogin{Remote: l.remote, Token: g.proof.token, Expires: g.expires, Revoked: l.ended == ErrRevoked}
	r.Signer = g.signer
	r.Delegate = l.delegate
	if g.user != nil {
		r.User = new(*g.user)
		r.User.Passcode = ""
		r.User.Keys = nil
	}
	return r
}

// Import returns the login of a runtime that another node admitted. The login does not count as a connection. It
// expires and is checked again on reloads like any other.
func (a *Authenticator) Import(url address.Address, r RemoteLogin) *Login {
	l := &Login{auth: a, protocol: destinations.Native, remote: r.Remote, runtime: url, began: time.Now()}
	l.connectedElsewhere = r.Connected && !r.Delegate && !r.Revoked
	a.mu.Lock()
	defer a.mu.Unlock()
	if old := a.runtimes[url]; old != nil { // renewing a token must not reset a rate
		old.account.mu.Lock()
		l.meter = old.meter
		old.account.mu.Unlock()
	}
	a.track(l, &grant{
		proof: proof{token: r.Token, runtime: url.ID()}, user: r.User, expires: r.Expires, signer: r.Signer,
	})
	if r.Revoked {
		l.end(ErrRevoked)
	}
	return l
}

// track registers a login that has no connection, so that it expires and is checked again on reloads. mu is held.
func (a *Authenticator) track(l *Login, g *grant) {
	key := accountKey{user: g.user.ID()}
	if g.user == nil {
		key.source = clientid.Source(l.remote)
	}
	l.account = a.account(key)
	l.account.logins++
	a.logins[l] = struct{}{}
	l.update(g)
}
