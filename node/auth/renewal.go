package auth

import (
	"errors"
	"slices"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// ErrUndatedToken means that a user's old tokens cannot be told from new ones.
var ErrUndatedToken = errors.New("the user's tokens need a time of issue (iat) in seconds, which tells new from old")

// A Renewal describes the connections that a logout would end, while their clients get new tokens.
type Renewal struct {
	ValidFrom time.Time         // the earliest iat that the logout would accept
	Pending   []address.Address // the runtimes that have an earlier token
	Renewed   int               // the connections that would stay
	Others    int               // the connections that cannot replace their credentials
}

// ExpireTokens ends a user's logins whose tokens a logout with this time would refuse. Unlike the logout, it keeps their
// sessions, so a runtime that is offline or slow can return with a new token.
func (ls *Logouts) ExpireTokens(user string, at time.Time) {
	ls.auth.mu.Lock()
	defer ls.auth.mu.Unlock()
	for _, l := range ls.auth.loginsOf(user) {
		if issued := issueTime(l.grant.Load().proof.token); issued != nil && issued.Before(validFrom(at)) {
			l.end(ErrExpired)
		}
	}
}

// Renewal returns the state of a user's connections before a logout with this time.
func (ls *Logouts) Renewal(user string, at time.Time) (r Renewal, err error) {
	r.ValidFrom = validFrom(at)
	presence := ls.auth.Presence()
	presence.mu.Lock()
	logins := slices.Clone(presence.users[user])
	presence.mu.Unlock()
	for _, l := range logins {
		token := l.grant.Load().proof.token
		issued := issueTime(token)
		switch {
		case token != "" && !validIssueTime(issued):
			err = ErrUndatedToken
		case token == "" && !l.began.Before(r.ValidFrom), token != "" && !issued.Before(r.ValidFrom):
			r.Renewed++
		case token == "" || l.runtime.IsZero():
			r.Others++
		default:
			r.Pending = append(r.Pending, l.runtime)
		}
	}
	return r, err
}
