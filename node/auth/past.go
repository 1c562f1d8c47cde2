package auth

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/destinations"
)

// keptRules is how many replaced rules an Authenticator remembers.
const keptRules = 16

// pastRules remembers the rules that reloads have replaced, so that a subscriber who returns gets no message that was
// published while it lacked the permission. It is safe for concurrent use.
type pastRules struct {
	mu        sync.Mutex
	replaced  []replacedRules // oldest first
	forgotten time.Time       // when the latest of the others was replaced
}

type replacedRules struct {
	rules *Rules
	until time.Time
}

func (p *pastRules) add(r *Rules) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.replaced = append(p.replaced, replacedRules{r, time.Now()})
	if len(p.replaced) > keptRules {
		p.forgotten = p.replaced[0].until
		p.replaced = slices.Delete(p.replaced, 0, 1)
	}
}

func (p *pastRules) since(t time.Time) (rules []*Rules, known bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.replaced {
		if r.until.After(t) {
			rules = append(rules, r.rules)
		}
	}
	return rules, !p.forgotten.After(t)
}

// AllowedSince reports whether a client's user satisfied allowed under all rules that reloads have replaced since a
// time. login is called only if there are any. It is for the node itself.
func (a *Authenticator) AllowedSince(
	t time.Time, login func() (*Login, error), allowed func(*destinations.User) bool,
) bool {
	past, known := a.past.since(t)
	if len(past) == 0 || !known {
		return known
	}
	l, err := login()
	if err != nil {
		return false
	}
	for _, rules := range past {
		user, err := rules.userOf(l)
		if err != nil || user == nil && rules.restricted || !allowed(user) {
			return false
		}
	}
	return true
}

// userOf returns what these rules make of a login. It does not verify a token again, whose key may be newer.
func (r *Rules) userOf(l *Login) (*destinations.User, error) {
	if claims := l.Claims(); claims != nil {
		return r.userOfClaims(claims)
	}
	g, err := r.evaluate(l.grant.Load().proof)
	if err != nil {
		return nil, err
	}
	return g.user, nil
}

// Standing returns a text that stays the same from one login of a user to the next, unless the user was logged out in
// between, or the tokens have different signers. It is for the node itself.
func (l *Login) Standing() string {
	g := l.grant.Load()
	if g.user == nil {
		return ""
	}
	return fmt.Sprintf("%q %d %s", g.user.Name, l.auth.logouts.At(g.user.Name).UnixMilli(), g.signer)
}
