package rooms

import (
	"bytes"
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// keyLifetime is how long a feed on the socket keeps a key. It equals the lifetime of a session's keys.
const keyLifetime = time.Hour

var completeRecord = roomwire.Event{Type: roomwire.Complete}.Record()

// A feedKey schedules the replacement of the key of a feed on the socket. The new key is random, and goes to the member
// in a further welcome, which released members understand too. Only the session may carry that welcome, or else the old
// key would reveal the new one.
type feedKey struct {
	created time.Time
	due     bool // the next packet in the session has a new key
}

// reviewKey makes a new key due once the current one is old.
func (f *feed) reviewKey(now time.Time) {
	stream := f.socket.stream
	if now.Sub(f.key.created) < keyLifetime || stream == nil || len(stream.Key) == 0 || !f.hasSentList() {
		return
	}
	f.key.due = true
	f.schedule()
}

// hasSentList reports whether the Complete event has left. If that followed a further welcome, a released member would
// drop all members that were listed before the welcome.
func (f *feed) hasSentList() bool {
	isComplete := func(e *entry) bool { return bytes.Equal(e.record, completeRecord) }
	return f.member.listComplete && !slices.ContainsFunc(f.queue.entries, isComplete)
}

// replaceKey drops the old key, and adds the welcome with a new one to a packet for the session. The feed gets a new
// number as well, so that no packet or report is matched with the wrong key.
func (f *feed) replaceKey(p *packet) {
	hub := f.member.room.service.options.Feeds
	hub.Close(f.socket.stream)
	f.socket.stream = hub.Open(f.member.runtime, true, &f.socket)
	f.key = feedKey{created: time.Now()}
	p.records = append(p.records, f.welcome().Record())
}
