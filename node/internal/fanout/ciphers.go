package fanout

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
)

// cipherLifetime bounds how long a node keeps the key of another node's feed. It is not told when that feed ends.
const cipherLifetime = 30 * time.Second

// A cipherCache keeps the ciphers of other nodes' feeds between packets. The zero value is empty. The caller must hold
// the lock for get, and while it uses the result.
type cipherCache struct {
	sync.Mutex
	byKey map[string]*feedwire.Cipher // nil while no expiry is scheduled
}

// get returns the cipher for a key.
func (c *cipherCache) get(key []byte) (*feedwire.Cipher, error) {
	if cipher := c.byKey[string(key)]; cipher != nil {
		return cipher, nil
	}
	cipher, err := feedwire.NewCipher(key)
	if err != nil {
		return nil, err
	}
	if c.byKey == nil {
		c.byKey = map[string]*feedwire.Cipher{}
		time.AfterFunc(cipherLifetime, c.expire)
	}
	c.byKey[string(key)] = cipher
	return cipher, nil
}

func (c *cipherCache) expire() {
	c.Lock()
	defer c.Unlock()
	c.byKey = nil
}
