package auth

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

// A claimGrant is an entry of auth.grants.
type claimGrant struct {
	syntax address.Syntax
	when   destinations.Condition
	rights []rightTemplate
	names  []template
	limits destinations.UserLimits
}

type rightTemplate struct {
	right   destinations.Right
	pattern template // in canonical form
}

func newClaimGrants(c destinations.Auth, syntax address.Syntax) (all []claimGrant, err error) {
	if len(c.Grants) > 0 && c.JWT == nil {
		return nil, errors.New("auth.grants: grants are for users with a token, so they need auth.jwt")
	}
	for i, entry := range c.Grants {
		path := fmt.Sprintf("auth.grants[%d]", i)
		g := claimGrant{syntax: syntax, when: entry.When, limits: entry.Limits}
		if len(entry.Rights)+len(entry.Names) == 0 && entry.Limits == (destinations.UserLimits{}) {
			return nil, fmt.Errorf("%s: a grant needs rights, names or limits", path)
		}
		if err := checkFixedCondition(path+".when", entry.When); err != nil {
			return nil, err
		}
		for j, right := range entry.Rights {
			if err := g.addRight(right); err != nil {
				return nil, fmt.Errorf("%s.rights[%d]: %w", path, j, err)
			}
		}
		for j, name := range entry.Names {
			if err := g.addName(name); err != nil {
				return nil, fmt.Errorf("%s.names[%d]: %w", path, j, err)
			}
		}
		all = append(all, g)
	}
	return all, nil
}

func (g *claimGrant) addRight(right destinations.Right) error {
	t, err := parseTemplate(right.Pattern)
	if err != nil {
		return err
	}
	right.Pattern = t.text
	user := destinations.User{Rights: []destinations.Right{right}}
	if err := user.NormalizeRights(g.syntax); err != nil {
		return t.explain(err)
	}
	t.text = user.Rights[0].Pattern
	g.rights = append(g.rights, rightTemplate{right, t})
	return nil
}

func (g *claimGrant) addName(name string) error {
	t, err := parseTemplate(name)
	if err != nil {
		return err
	}
	if err := checkNames([]string{t.text}); err != nil {
		return t.explain(err)
	}
	g.names = append(g.names, t)
	return nil
}

// rightsOf returns the permissions that the entry grants to a client, with canonical patterns.
func (g *claimGrant) rightsOf(a attributes) (rights []destinations.Right, err error) {
	separator := string(g.syntax.Separator)
	escape := strings.NewReplacer(`\`, `\\`, separator, `\`+separator)
	for _, r := range g.rights {
		patterns, err := r.pattern.expand(a, escape.Replace)
		if err != nil {
			return nil, err
		}
		for _, pattern := range patterns {
			if address.Hidden(pattern) == address.Hidden(r.pattern.text) { // a claim must not grant the node's $ names
				r.right.Pattern = g.escapeWildcards(pattern, r.pattern)
				rights = append(rights, r.right)
			}
		}
	}
	return rights, nil
}

// escapeWildcards escapes each word that is a wildcard only because a claim's value was substituted into it.
func (g *claimGrant) escapeWildcards(pattern string, from template) string {
	words := g.syntax.Split(pattern)
	for i, word := range g.syntax.Split(from.text) {
		if word == placeholderMark && (words[i] == string(g.syntax.One) || words[i] == string(g.syntax.Any)) {
			words[i] = `\` + words[i]
		}
	}
	return strings.Join(words, string(g.syntax.Separator))
}

func (g *claimGrant) namesOf(a attributes) (names []string, err error) {
	for _, t := range g.names {
		more, err := t.expand(a, func(value string) string {
			if strings.ContainsAny(value, notInNames) {
				return ""
			}
			return value
		})
		if err != nil {
			return nil, err
		}
		names = append(names, more...)
	}
	return names, nil
}

// addTo gives a token's user what the entry grants, if its condition holds.
func (g *claimGrant) addTo(to *grant, a attributes) error {
	if !a.meet(g.when) {
		return nil
	}
	rights, rightsErr := g.rightsOf(a)
	names, namesErr := g.namesOf(a)
	to.user.Rights = append(to.user.Rights, rights...)
	to.user.Limits = to.user.Limits.Max(g.limits)
	to.names = append(to.names, names...)
	return cmp.Or(rightsErr, namesErr)
}
