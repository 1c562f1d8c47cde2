package auth

import (
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/node/internal/wallclock"
)

var (
	errLoggedOut = fmt.Errorf("%w: the user was logged out or told to renew, and needs a token with a later iat",
		ErrRevoked)
	errNoIssueTime = fmt.Errorf("%w: the user was logged out or told to renew, so its tokens need a time of issue "+
		"(iat), and this one has none", ErrRevoked)
	errUndated = invalidToken("this node has forgotten old logouts, and needs a time of issue (iat) in seconds " +
		"that is not in the future")
)

// keptLogouts is how many expired logouts are kept although auth.jwt.maxAge already refuses their tokens. If maxAge is
// removed, only a per-user record can refuse that user's tokens without iat and still admit those of other users.
const keptLogouts = 4096

// ForgottenLogouts is a marker in place of a user name. Its time is that of the latest logout that Expire has deleted.
// No user can have this name. All earlier tokens had expired by then, and stay expired if auth.jwt.maxAge is raised or
// removed.
const ForgottenLogouts = "\x00"

// undatedTokens is a marker like ForgottenLogouts. While it is present, tokens without iat are refused, since any of
// them may belong to a deleted logout. ForgottenLogouts does not imply it, because data stored by version 0.4.0 has
// only that marker, and that version admits such tokens. stored(0.4.0)
const undatedTokens = "\x00iat"

// isMarker reports whether a name in Logouts stands for forgotten logouts, and not for a user.
func isMarker(name string) bool { return name == ForgottenLogouts || name == undatedTokens }

// maxAhead is how far a logout may be dated in the future, and still be taken at its date. It exceeds the skew of the
// token issuer and that of the cluster's nodes together.
const maxAhead = 30 * time.Second

type logout struct {
	at      time.Time // by the clock of the node that made it
	learned time.Time // when this node heard of it, with a monotonic reading
}

// effective returns the time that decides which tokens are refused. A logout cannot have happened after this node heard
// of it, so a much later date comes from a wrong clock. The date is kept, because the wrong clock may be this node's.
func (l logout) effective() time.Time {
	if learned := wallclock.Current(l.learned).Round(0); l.at.Sub(learned) > maxAhead {
		return learned
	}
	return l.at
}

// Logouts holds the time of each user's last logout, and refuses tokens issued before it. It keeps the times only in
// memory, and is safe for concurrent use.
type Logouts struct {
	auth *Authenticator

	mu    sync.RWMutex // taken after Authenticator.mu
	times map[string]logout
}

// Logouts returns the users who were logged out.
func (a *Authenticator) Logouts() *Logouts { return &a.logouts }

// validFrom returns the earliest iat that is accepted after a logout at the given time. iat has whole seconds, so a
// token from the same second may be older than the logout.
func validFrom(logout time.Time) time.Time { return logout.Truncate(time.Second).Add(time.Second) }

// Next returns the time for a new logout, in whole milliseconds. It is later than now if one of the user's clients has
// a token from an issuer whose clock is a little ahead.
func (ls *Logouts) Next(user string) time.Time {
	ls.auth.mu.Lock()
	defer ls.auth.mu.Unlock()
	at := time.Now().Truncate(time.Millisecond)
	if last := ls.At(user); !at.After(last) {
		at = last.Add(time.Millisecond)
	}
	for _, l := range ls.auth.loginsOf(user) {
		if issued := issueTime(l.grant.Load().proof.token); validIssueTime(issued) && issued.After(at) {
			at = issued.Time
		}
	}
	return at
}

// Add applies a logout, unless a later one is known, and reports whether the user had none. It ends the user's logins
// with ErrRevoked: those with an earlier token, and those without a token that began before validFrom.
func (ls *Logouts) Add(user string, at time.Time) (first bool) {
	return ls.add(user, logout{at, time.Now()})
}

// Restore is Add for a stored logout. Its call has waited for the next second, so this second's tokens are later.
func (ls *Logouts) Restore(user string, at time.Time) (first bool) {
	return ls.add(user, logout{at, time.Now().Add(-time.Second)})
}

func (ls *Logouts) add(user string, added logout) (first bool) {
	a := ls.auth
	a.mu.Lock()
	defer a.mu.Unlock()
	last := ls.At(user)
	if !added.at.After(last) {
		return false
	}
	ls.mu.Lock()
	ls.times[user] = added
	ls.mu.Unlock()
	a.version.Add(1) // a login that is being checked starts again
	for _, l := range a.loginsOf(user) {
		if token := l.grant.Load().proof.token; token != "" && ls.refuses(user, issueTime(token)) ||
			token == "" && l.began.Before(validFrom(added.at)) {
			l.end(ErrRevoked)
		}
	}
	return last.IsZero()
}

// At returns the time of a user's last logout, or the zero time.
func (ls *Logouts) At(user string) time.Time {
	ls.mu.RLock()
	defer ls.mu.RUnlock()
	return ls.times[user].at
}

// ValidFrom returns the earliest iat that is accepted for a user, or the zero time if the user was not logged out.
func (ls *Logouts) ValidFrom(user string) time.Time {
	ls.mu.RLock()
	defer ls.mu.RUnlock()
	if l, found := ls.times[user]; found {
		return validFrom(l.effective())
	}
	return time.Time{}
}

// All returns a copy of the logout times by user, including the markers.
func (ls *Logouts) All() map[string]time.Time {
	ls.mu.RLock()
	defer ls.mu.RUnlock()
	all := make(map[string]time.Time, len(ls.times))
	for user, l := range ls.times {
		all[user] = l.at
	}
	return all
}

// Expire deletes the logouts whose tokens auth.jwt.maxAge refuses anyway, except the latest 4,096, and returns their
// users. In their place it sets markers, whose names begin with ForgottenLogouts.
func (ls *Logouts) Expire(now time.Time) (users []string) {
	config := ls.auth.rules.Load().auth.JWT
	if config == nil || config.MaxAge == 0 {
		return nil
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for user, l := range ls.times {
		if !isMarker(user) && now.Sub(validFrom(l.at)) > config.MaxAge+clockSkew {
			users = append(users, user)
		}
	}
	if len(users) <= keptLogouts {
		return nil
	}
	slices.SortFunc(users, func(a, b string) int { return ls.times[a].at.Compare(ls.times[b].at) })
	users = users[:len(users)-keptLogouts]
	latest := ls.times[users[len(users)-1]]
	for _, marker := range []string{ForgottenLogouts, undatedTokens} {
		if latest.at.After(ls.times[marker].at) {
			ls.times[marker] = latest
		}
	}
	for _, user := range users {
		delete(ls.times, user)
	}
	return users
}

// check returns why a logout refuses a token, or nil.
func (ls *Logouts) check(user string, issued *jwt.NumericDate) error {
	switch {
	case ls.expired(issued):
		return ErrExpired
	case ls.refuses(user, issued) && issued == nil:
		return errNoIssueTime
	case ls.refuses(user, issued):
		return errLoggedOut
	case !validIssueTime(issued) && !ls.At(undatedTokens).IsZero():
		return errUndated
	}
	return nil
}

// refuses reports whether a token may be older than its user's logout.
func (ls *Logouts) refuses(user string, issued *jwt.NumericDate) bool {
	from := ls.ValidFrom(user)
	return !from.IsZero() && (!validIssueTime(issued) || issued.Before(from))
}

// expired reports whether a token is older than a logout that Expire has deleted. A marker time in the future is
// ignored: after the clock was set back, it would refuse every token of every user.
func (ls *Logouts) expired(issued *jwt.NumericDate) bool {
	at := ls.At(ForgottenLogouts)
	return issued != nil && !at.IsZero() && issued.Before(validFrom(at)) && validFrom(at).Before(time.Now())
}

// validIssueTime reports whether an iat is present and not in the future. An iat in milliseconds is in the future.
func validIssueTime(issued *jwt.NumericDate) bool {
	return issued != nil && !issued.After(time.Now().Add(clockSkew))
}

// issueTime returns the iat of a token that was verified earlier, or nil.
func issueTime(token string) (issued *jwt.NumericDate) {
	if t, err := parseToken(token); err != nil || json.Unmarshal(t.claims["iat"], &issued) != nil {
		return nil
	}
	return issued
}

// loginsOf returns a user's logins, with or without a connection. mu is held.
func (a *Authenticator) loginsOf(user string) (logins []*Login) {
	if a.accounts[accountKey{user: user}] == nil {
		return nil
	}
	for l := range a.logins {
		if l.User().ID() == user {
			logins = append(logins, l)
		}
	}
	return logins
}
