package amqp

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"sync"
)

// A container is a client's identity across connections, which JMS calls the client ID. IDs are scoped to their user.
type container struct{ user, id string }

// origin returns a hash that marks the container's messages for no-local consumers. It is short, because each message
// is charged for it.
func (c container) origin() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q%q", c.user, c.id))
	return base64.RawStdEncoding.EncodeToString(sum[:15])
}

// containers enforces sole-connection-for-container.
type containers struct {
	mu          sync.Mutex
	connections map[container]int // number of connections, or soleConnection
}

const soleConnection = -1

// claim reports whether a connection may use the container. If so, the connection must later call release.
func (all *containers) claim(c container, sole bool) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	if n := all.connections[c]; n == soleConnection || sole && n > 0 {
		return false
	}
	if all.connections == nil {
		all.connections = map[container]int{}
	}
	all.connections[c]++
	if sole {
		all.connections[c] = soleConnection
	}
	return true
}

func (all *containers) release(c container) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.connections[c]--
	if all.connections[c] <= 0 {
		delete(all.connections, c)
	}
}
