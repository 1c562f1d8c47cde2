package server

import (
	"cmp"
	"time"

	"github.com/hyroute/hyroute/internal/turnrest"
	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/destinations"
)

// An externalIssuer issues credentials for a TURN server that shares a secret with the node, such as coturn with
// use-auth-secret. Clients get only the credentials.
type externalIssuer destinations.TURNServer

// Issue implements node.Issuer.
func (e externalIssuer) Issue(user string) (node.ICEServer, time.Duration) {
	lifetime := cmp.Or(e.Lifetime, turnrest.DefaultLifetime)
	name, password := turnrest.Issue([]byte(e.Secret), user, lifetime)
	return node.ICEServer{URLs: e.URLs, Username: name, Credential: password}, lifetime
}
