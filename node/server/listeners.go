package server

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/openfiles"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/turn"
	"github.com/hyroute/hyroute/runtime/address"
)

// A ListenError reports a listener that could not be opened.
type ListenError struct {
	Name, Address string
	Err           error
}

func (e *ListenError) Error() string {
	return fmt.Sprintf("cannot listen for %s on %s: %v", e.Name, e.Address, e.Err)
}

func (e *ListenError) Unwrap() error { return e.Err }

// listeners holds the listening sockets of a node. All are bound before any client is served, so a node starts either
// completely or not at all.
type listeners struct {
	network    *memnet.Network // nil, except in tests
	memory     *memoryGuard    // may be nil
	addresses  map[string]net.Addr
	tcp        map[string]net.Listener
	stun       net.PacketConn // nil if STUN is off, or if the TURN server answers STUN requests
	stunServer turn.STUN      // serves stun
	turn       *turn.Server
}

func (l *listeners) openTCP(acceptors []Acceptor, secure *tls.Config) error {
	if l.tcp == nil {
		l.addresses = map[string]net.Addr{}
		l.tcp = map[string]net.Listener{}
	}
	for _, p := range acceptors {
		if p.Listen == "" {
			continue
		}
		listener, err := l.listen(p.Listen)
		if err != nil {
			return &ListenError{p.Name, p.Listen, err}
		}
		listener = &reservingListener{Listener: listener, limit: openfiles.Current, memory: l.memory}
		if secure != nil {
			listener = tls.NewListener(listener, secure)
		}
		l.tcp[p.Name] = listener
		l.addresses[p.Name] = listener.Addr()
	}
	return nil
}

func (l *listeners) listen(address string) (net.Listener, error) {
	if l.network != nil {
		return l.network.Listen(address)
	}
	return net.Listen("tcp", address)
}

func (l *listeners) openUDP(c *Config, a *auth.Authenticator) (err error) {
	if c.TURN != nil {
		config := *c.TURN
		config.Realm = cmp.Or(config.Realm, c.Domain)
		config.Logger = cmp.Or(config.Logger, c.Logger)
		config.Users = cmp.Or[turn.Users](config.Users, turnUsers{a, c.Domain})
		if l.turn, err = turn.Start(config); err != nil {
			return &ListenError{TURN, config.Listen, err}
		}
		l.addresses[TURN] = l.turn.Addr()
	}
	switch {
	case c.STUN == "":
	case c.TURN != nil && c.STUN == c.TURN.Listen:
		l.addresses[STUN] = l.turn.Addr()
	default:
		if l.stun, err = net.ListenPacket("udp", c.STUN); err != nil {
			return &ListenError{STUN, c.STUN, err}
		}
		l.addresses[STUN] = l.stun.LocalAddr()
	}
	return nil
}

func (l *listeners) close() {
	for _, listener := range l.tcp {
		listener.Close()
	}
	if l.stun != nil {
		l.stun.Close()
	}
	if l.turn != nil {
		l.turn.Close()
	}
}

// turnUsers ties TURN credentials to the login of the runtime that they were issued to.
type turnUsers struct {
	auth   *auth.Authenticator
	domain string
}

// Active implements turn.Users.
func (u turnUsers) Active(id string) bool {
	if u.auth.AllowsAnonymous() {
		return true
	}
	runtime, err := address.Parse("runtime://" + u.domain + "/" + id)
	if err == nil {
		_, err = u.auth.Runtime(runtime)
	}
	return err == nil
}
