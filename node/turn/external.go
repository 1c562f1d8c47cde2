package turn

import (
	"cmp"
	"time"

	"github.com/hyroute/hyroute/node"
)

// defaultLifetime is how long credentials are valid unless another time is set.
const defaultLifetime = 24 * time.Hour

// External issues credentials for a TURN server that shares a secret with the node, such as coturn with
// use-auth-secret. Clients get only the credentials.
type External struct {
	urls     []string
	secret   secret
	lifetime time.Duration
}

// NewExternal returns the issuer for the server at urls. A lifetime of 0 means 24 h.
func NewExternal(urls []string, sharedSecret string, lifetime time.Duration) *External {
	return &External{urls: urls, secret: secret{key: []byte(sharedSecret)}, lifetime: cmp.Or(lifetime, defaultLifetime)}
}

// Issue implements node.Issuer.
func (e *External) Issue(user string) (node.ICEServer, time.Duration) {
	name, password := e.secret.issue(user, e.lifetime)
	return node.ICEServer{URLs: e.urls, Username: name, Credential: password}, e.lifetime
}
