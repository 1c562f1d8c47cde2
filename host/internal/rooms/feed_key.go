package rooms

import (
	"context"
	"time"

	"github.com/hyroute/hyroute/internal/nonblocking"
	"github.com/hyroute/hyroute/internal/roomwire"
)

// maxKeyAge is how long a member keeps the key of a feed on the socket. A node replaces the key after an hour, unless
// the member is offline or the node has version 0.5.0. compat(0.5.0)
const maxKeyAge = 2 * time.Hour

// limitKeyAge deletes the key of the current feed at maxKeyAge, unless open ends first.
func (f *socketFeed) limitKeyAge(open context.Context) {
	stop := f.m.port.After(maxKeyAge, f.deleteKey)
	context.AfterFunc(open, stop)
}

// deleteKey ends the feed, and asks the node to use the session until it has sent a new key.
func (f *socketFeed) deleteKey() {
	m := f.m
	m.monitor.Lock()
	defer m.monitor.Unlock()
	if m.socketFeed != f {
		return
	}
	f.close()
	m.socketFeed = nil
	m.keyDeleted = true
	nonblocking.Signal(m.registration.syncDue)
}

// socketMode returns the field Socket for a request. A join always asks for the socket, because its welcome has a key.
func (m *Membership) socketMode(q *roomwire.Request) string {
	m.monitor.Lock()
	keyDeleted := m.keyDeleted
	m.monitor.Unlock()
	feeds := m.port.Feeds()
	if feeds == nil || keyDeleted && q.Do != roomwire.Join {
		return ""
	}
	return feeds.Mode()
}
