package auth

import (
	"maps"
	"slices"
	"sync"

	"github.com/hyroute/hyroute/runtime/address"
)

// A Connection is one client of a user.
type Connection struct {
	Protocol string
	Runtime  address.Address // zero unless the protocol is the native one
}

// Presence tracks which users are connected: to this node in any protocol, or as runtimes to other nodes of its
// cluster. Callers of the HTTP API and anonymous clients do not count. It is safe for concurrent use.
type Presence struct {
	auth *Authenticator

	mu       sync.Mutex
	users    map[string][]*Login
	watchers map[*func(string)]struct{}
}

// Presence returns the table of connected users.
func (a *Authenticator) Presence() *Presence { return &a.presence }

// Online reports whether a user has a connection.
func (p *Presence) Online(user string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.users[user] != nil
}

// Users returns the users who are online, in no particular order.
func (p *Presence) Users() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(p.users))
}

// Connections returns a user's connections. A runtime that is replacing its socket counts once.
func (p *Presence) Connections(user string) (all []Connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	seen := map[address.Address]bool{}
	for _, l := range p.users[user] {
		if l.runtime.IsZero() || !seen[l.runtime] {
			all = append(all, Connection{l.protocol, l.runtime})
			seen[l.runtime] = true
		}
	}
	return all
}

// Watch calls changed when a user's first connection begins or its last one ends. The callback runs with locks held, so
// it must only record the user's name.
func (p *Presence) Watch(changed func(user string)) (stop func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.watchers == nil {
		p.watchers = map[*func(string)]struct{}{}
	}
	p.watchers[&changed] = struct{}{}
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.watchers, &changed)
	}
}

// move lists a login under another user. "" stands for none.
func (p *Presence) move(l *Login, from, to string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if from != "" {
		p.users[from] = slices.DeleteFunc(p.users[from], func(login *Login) bool { return login == l })
		if len(p.users[from]) == 0 {
			delete(p.users, from)
			p.notify(from)
		}
	}
	if to != "" {
		if p.users == nil {
			p.users = map[string][]*Login{}
		}
		p.users[to] = append(p.users[to], l)
		if len(p.users[to]) == 1 {
			p.notify(to)
		}
	}
}

func (p *Presence) notify(user string) {
	for changed := range p.watchers {
		(*changed)(user)
	}
}

// updatePresence must be called whenever a login's connection or user changes, or the login ends. Authenticator.mu is
// held.
func (l *Login) updatePresence() {
	user := ""
	if l.isPresent() {
		user = l.User().ID()
	}
	if user != l.presentAs {
		l.auth.presence.move(l, l.presentAs, user)
		l.presentAs = user
	}
}

func (l *Login) isPresent() bool {
	return (l.connected && !l.caller || l.connectedElsewhere) && (l.ended == nil || l.ended == ErrDraining)
}
