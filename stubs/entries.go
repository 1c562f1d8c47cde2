package stubs

import (
	"encoding/json"
	"sync"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// entryLifetime is how long a handshake's entries are used. An outdated prekey would cost a repeat of the first frames.
const entryLifetime = time.Minute

// handshakeEntries holds the answers to lookups that a node has given in its handshake.
type handshakeEntries struct {
	mu       sync.Mutex
	answers  map[string]json.RawMessage // by address
	received time.Time
}

// newHandshakeEntries reads the handshake's member. A malformed one counts as empty, because the node can still be
// asked.
func newHandshakeEntries(member json.RawMessage) *handshakeEntries {
	e := &handshakeEntries{received: time.Now()}
	if json.Unmarshal(member, &e.answers) != nil {
		e.answers = nil
	}
	return e
}

// take returns the body of the answer for a name, or nil. It does so once, because the core asks again only if it
// doubts the answer.
func (e *handshakeEntries) take(name address.Address) []byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	answer := e.answers[name.String()]
	delete(e.answers, name.String())
	if time.Since(e.received) > entryLifetime {
		return nil
	}
	return answer
}
