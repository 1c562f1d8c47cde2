package auth

import (
	"encoding/json"

	"github.com/hyroute/hyroute/node/destinations"
)

// Reevaluate returns the user with the permissions that the same credentials give under the current rules, or why they
// would be refused. It is for work that the node does on behalf of a client that has left, because after Close, reloads
// no longer update the result of User.
func (l *Login) Reevaluate() (*destinations.User, error) {
	g, err := l.auth.rules.Load().evaluate(l.grant.Load().proof)
	if err != nil {
		return nil, err
	}
	return g.user, nil
}

// Claims returns the claims of the client's token as JSON, or nil if it has none. Nobody can log in with them.
func (l *Login) Claims() []byte {
	t, err := parseToken(l.grant.Load().proof.token)
	if err != nil {
		return nil
	}
	claims, _ := json.Marshal(t.claims) // they were read from JSON
	return claims
}

// UserOfClaims is Login.Reevaluate for the stored result of Login.Claims. It does not check their expiry.
func (a *Authenticator) UserOfClaims(claims []byte) (*destinations.User, error) {
	return a.rules.Load().userOfClaims(claims)
}

func (r *Rules) userOfClaims(claims []byte) (*destinations.User, error) {
	t := &verifiedToken{}
	g := &grant{}
	if r.verifier == nil {
		return nil, ErrRevoked
	}
	if json.Unmarshal(claims, &t.claims) != nil {
		return nil, errMalformed
	}
	_ = t.read("iat", &t.issued) // as in verify
	if err := t.describeUser(r.verifier.config.Claims); err != nil {
		return nil, invalidToken(err.Error())
	}
	if err := r.applyClaims(g, t); err != nil {
		return nil, err
	}
	if r.bans(g.user) {
		return nil, ErrRevoked
	}
	return g.user, nil
}
