package auth

import (
	"strconv"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// A ConnectedClient describes a client of any protocol, which may be anonymous.
type ConnectedClient struct {
	Client
	ID       string          // see Login.ConnectionID
	ClientID string          // see Login.SetClientID
	Runtime  address.Address // zero unless the protocol is the native one
	Since    time.Time       // zero for a runtime at another node
}

// Clients returns the connections of all users, and the anonymous ones, in no particular order.
func (p *Presence) Clients() []ConnectedClient {
	a := p.auth
	a.mu.Lock()
	defer a.mu.Unlock()
	all := make([]ConnectedClient, 0, len(a.logins))
	for l := range a.logins {
		replaced := !l.runtime.IsZero() && a.runtimes[l.runtime] != l
		if !l.isPresent() || replaced {
			continue
		}
		c := ConnectedClient{Client: l.client(), ID: l.ConnectionID(), ClientID: l.clientID, Runtime: l.runtime}
		if l.connected {
			c.Since = l.began
		}
		all = append(all, c)
	}
	return all
}

// ConnectionID returns the ID of the client's runtime, or else one that is unique at this node.
func (l *Login) ConnectionID() string {
	if !l.runtime.IsZero() {
		return l.runtime.ID()
	}
	return l.protocol + "-" + strconv.FormatUint(l.serial, 10)
}

// SetClientID records the ID that an MQTT, STOMP or AMQP client has given itself.
func (l *Login) SetClientID(id string) {
	l.auth.mu.Lock()
	defer l.auth.mu.Unlock()
	l.clientID = id
}
