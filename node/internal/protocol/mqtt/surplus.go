package mqtt

import (
	"errors"
	"net"

	"github.com/hyroute/hyroute/node/auth"
)

// A SurplusConn is a connection for which a full node has no place. Server.Serve refuses its client, unless that takes
// over the place of its own earlier connection.
type SurplusConn struct {
	net.Conn
	Surplus
}

// Surplus says why a node has no place for a connection.
type Surplus struct {
	Cause *auth.LimitError
	// Keep is called once the earlier connection has ended, and reports whether this one may stay.
	Keep func() bool
}

// errReconnect ends a connection without a CONNACK, after which clients connect again. After a refusal many do not.
var errReconnect = errors.New("mqtt: the client has freed its place, and must connect again")
