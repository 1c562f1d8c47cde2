package auth

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/node/destinations"
)

// names decides who may register hyperty://<domain>/<name>. It keeps no record of who used a name: once tokens are
// accepted, every name that is not public needs a grant. Ownership therefore holds offline and across restarts.
type names struct {
	owners   map[string][]string // configured users, by name or pattern
	patterns []string            // the keys of owners that end in *, longest first
	public   []string
	workers  destinations.Workers
}

func newNames(c destinations.Config) (*names, error) {
	n := &names{owners: map[string][]string{}, public: c.Auth.PublicNames, workers: c.Workers}
	if err := checkNames(n.public); err != nil {
		return nil, fmt.Errorf("auth.publicNames: %w", err)
	}
	if n.public == nil && c.Auth.JWT == nil {
		n.public = []string{"*"}
	}
	for _, u := range c.Users {
		if err := checkNames(u.Names); err != nil {
			return nil, fmt.Errorf("user %q: %w", u.Name, err)
		}
		n.owners[u.Name] = append(n.owners[u.Name], u.Name)
		for _, name := range u.Names {
			n.owners[name] = append(n.owners[name], u.Name)
			if strings.HasSuffix(name, "*") {
				n.patterns = append(n.patterns, name)
			}
		}
	}
	slices.SortFunc(n.patterns, func(a, b string) int { return len(b) - len(a) })
	return n, nil
}

const notInNames = "*/#?, \t\r\n"

func checkNames(patterns []string) error {
	for _, p := range patterns {
		if p == "" || strings.ContainsAny(strings.TrimSuffix(p, "*"), notInNames) {
			return fmt.Errorf("name %q must be a bare name such as alice, or a prefix such as room-*", p)
		}
	}
	return nil
}

// match returns the first pattern that matches a name, or "".
func match(patterns []string, name string) string {
	for _, p := range patterns {
		if prefix, wild := strings.CutSuffix(p, "*"); p == name || wild && strings.HasPrefix(name, prefix) {
			return p
		}
	}
	return ""
}

func (n *names) ownersOf(name string) []string {
	if owners := n.owners[name]; owners != nil {
		return owners
	}
	return n.owners[match(n.patterns, name)]
}

func (n *names) isPublic(name string) bool {
	return n.ownersOf(name) == nil && match(n.public, name) != "" && n.workers.Find(name) == nil
}

// check returns why a client may not register a name, or nil.
func (n *names) check(g *grant, name string) error {
	user := g.user
	owners := n.ownersOf(name)
	switch {
	case n.isPublic(name):
		return nil
	case n.workers.Find(name) != nil:
		return fmt.Errorf("the name %q belongs to a worker", name)
	case owners != nil && !slices.Contains(owners, user.ID()):
		return fmt.Errorf("the name %q belongs to another user", name)
	case user == nil:
		return fmt.Errorf("the name %q needs a login; it is not in auth.publicNames", name)
	case match(g.names, name) != "":
	case user.FromToken && user.Names != nil:
		if match(user.Names, name) == "" {
			return fmt.Errorf("the name %q is not in the token's names claim", name)
		}
	case owners == nil && name != user.Name:
		return fmt.Errorf("the name %q is not among the names of user %q", name, user.Name)
	}
	return nil
}
