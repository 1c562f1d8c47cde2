package feed

import (
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/node/internal/fanout"
)

// KeyLifetime is how long a feed on the socket keeps a key. It equals the lifetime of a session's keys.
const KeyLifetime = time.Hour

// A key identifies and encrypts a feed on the socket. Its successor is random, and goes to the client in a further
// welcome. Only the session may carry that welcome, or else the old key would reveal the new one.
type key struct {
	mode    string       // feedwire.Encrypted or Plain; empty if the client takes the feed only in the session
	stream  *fanout.Feed // nil without a mode, or once the key is deleted
	created time.Time
	expiry  *time.Timer
	due     bool // the next packet takes the session, and has a new key
	urgent  bool // that packet is due even without records
}

// create makes a new key. The feed gets a new number too, so that no packet or report is matched with the wrong key.
func (k *key) create(f *Feed) {
	k.delete(f)
	encrypted := k.mode == feedwire.Encrypted
	stream := f.feeder.options.Hub.Open(f.connection.runtime, encrypted, &f.socket)
	*k = key{mode: k.mode, stream: stream, created: time.Now()}
	if encrypted && !f.feeder.options.ManualKeys {
		k.expiry = f.feeder.after(KeyLifetime, func() { k.expire(f) })
	}
}

// expire ends a key. An idle feed gets the next one only with its next record.
func (k *key) expire(f *Feed) {
	k.due = true
	if f.socket.active() {
		f.ReplaceKey()
	} else {
		k.delete(f)
	}
}

func (k *key) delete(f *Feed) {
	if k.stream != nil {
		f.feeder.options.Hub.Close(k.stream)
		k.stream = nil
	}
	if k.expiry != nil {
		k.expiry.Stop()
	}
}

func (k *key) welcome(f *Feed) []byte {
	if k.stream == nil {
		return f.source.Welcome(0, nil)
	}
	return f.source.Welcome(k.stream.Number, k.stream.Key)
}

// KeyExpires reports whether the feed has a key that is too old at the given time.
func (f *Feed) KeyExpires(at time.Time) bool {
	return f.key.mode == feedwire.Encrypted && at.Sub(f.key.created) >= KeyLifetime
}

// ReplaceKey sends a new key as soon as the packets on the socket have arrived.
func (f *Feed) ReplaceKey() {
	f.key.due = true
	f.key.urgent = true
	f.Schedule()
}
