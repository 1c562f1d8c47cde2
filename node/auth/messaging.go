package auth

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hyroute/hyroute/node/destinations"
)

// messaging holds the parsed rules of auth.messaging. Each rule applies in both directions, because the node cannot
// tell a reply or an acknowledgement from a new message.
type messaging struct{ rules []messagingRule }

type messagingRule struct {
	from destinations.Condition
	to   []claimTemplates
}

type claimTemplates struct {
	claim  string
	values []template
}

// newMessaging returns nil if everyone may message everyone.
func newMessaging(c destinations.Auth) (*messaging, error) {
	if c.Messaging == nil {
		return nil, nil
	}
	m := &messaging{}
	for i, entry := range c.Messaging {
		path := fmt.Sprintf("auth.messaging[%d]", i)
		rule := messagingRule{from: entry.From}
		if len(entry.From)+len(entry.To) == 0 {
			return nil, fmt.Errorf("%s: a rule needs from or to; without auth.messaging, all may message all", path)
		}
		if err := errors.Join(checkFixedCondition(path+".from", entry.From), checkCondition(path+".to", entry.To)); err != nil {
			return nil, err
		}
		for claim, values := range entry.To {
			to := claimTemplates{claim: claim}
			for _, value := range values {
				t, err := parseTemplate(value)
				if err != nil {
					return nil, fmt.Errorf("%s.to: %w", path, err)
				}
				to.values = append(to.values, t)
			}
			rule.to = append(rule.to, to)
		}
		if claim := rule.tokenClaim(); claim != "" && c.JWT == nil {
			return nil, fmt.Errorf("%s: without auth.jwt there is no claim %q; use %s", path, claim, userClaim)
		}
		m.rules = append(m.rules, rule)
	}
	return m, nil
}

// claims returns the names of all claims that the rule depends on.
func (r *messagingRule) claims() (claims []string) {
	for claim := range r.from {
		claims = append(claims, claim)
	}
	for _, to := range r.to {
		claims = append(claims, to.claim)
		for _, t := range to.values {
			claims = append(claims, t.claims...)
		}
	}
	return claims
}

// tokenClaim returns a claim of the rule that only a token can have, or "".
func (r *messagingRule) tokenClaim() string {
	for _, claim := range r.claims() {
		if claim != userClaim && claim != "sub" {
			return claim
		}
	}
	return ""
}

// A profile is what the rules need to know of one client, prepared so that checking a frame is quick.
type profile struct {
	of    *messaging
	sides []ruleSide // one for each rule
}

// A ruleSide is one client's data for one rule. It has sorted values for each claim in the rule's "to" condition.
type ruleSide struct {
	from       bool       // the client meets the rule's "from" condition
	wants, has [][]string // the values that the client requires as a sender, and offers as a receiver
}

// profile computes a client's profile. It also returns an error if a rule has too many combinations for this client,
// which then cannot use that rule.
func (m *messaging) profile(a attributes) (p *profile, problem error) {
	p = &profile{of: m}
	for _, rule := range m.rules {
		side := ruleSide{from: a.meet(rule.from)}
		for _, to := range rule.to {
			var wants []string
			for _, t := range to.values {
				values, err := t.expand(a, func(value string) string { return value })
				if side.from {
					wants = append(wants, values...)
					problem = errors.Join(problem, err)
				}
			}
			slices.Sort(wants)
			side.wants = append(side.wants, wants)
			side.has = append(side.has, a.values(to.claim))
		}
		p.sides = append(p.sides, side)
	}
	return p, problem
}

func (s *ruleSide) reaches(other *ruleSide) bool {
	for i, wants := range s.wants {
		if !overlap(wants, other.has[i]) {
			return false
		}
	}
	return s.from
}

func overlap(a, b []string) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	return slices.ContainsFunc(a, func(value string) bool {
		_, found := slices.BinarySearch(b, value)
		return found
	})
}

// profileOf returns a grant's profile. The profile is cached until a reload, so that both clients are always checked
// against the same rules.
func (m *messaging) profileOf(g *grant) *profile {
	p := g.profile.Load()
	if p == nil || p.of != m {
		p, _ = m.profile(g.attributes())
		g.profile.Store(p)
	}
	return p
}

func (g *grant) attributes() attributes {
	a := attributes{user: g.user.ID()}
	if t, err := parseToken(g.proof.token); err == nil { // verified at the login, perhaps by another node
		a.claims = t.claims
	}
	return a
}

// RestrictsMessaging reports whether MayMessage can be false.
func (a *Authenticator) RestrictsMessaging() bool { return a.rules.Load().messaging != nil }

// MayMessage reports whether two runtimes may exchange messages and signals. If the other runtime's login is unknown
// (nil), they may do so only if l is internal or the node has no messaging rules.
func (l *Login) MayMessage(other *Login) bool {
	m := l.auth.rules.Load().messaging
	switch {
	case m == nil, l.internal:
		return true
	case other == nil:
		return false
	case other.internal, l.runtime == other.runtime, l.User() != nil && l.User().ID() == other.User().ID():
		return true
	}
	return m.profileOf(l.grant.Load()).meets(m.profileOf(other.grant.Load()))
}

// meets reports whether some rule holds between two clients, in either direction.
func (p *profile) meets(other *profile) bool {
	for i := range p.sides {
		if p.sides[i].reaches(&other.sides[i]) || other.sides[i].reaches(&p.sides[i]) {
			return true
		}
	}
	return false
}
