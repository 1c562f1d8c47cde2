package host

import (
	"sync"
	"sync/atomic"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/stubs"
)

type feedReceiver = func(envelope []byte, report func([]byte))

// A feedTable implements layer.Feeds. The packets bypass the core, which applies the policy, so a runtime that has a
// policy takes none.
type feedTable struct {
	plain     bool // encryption is off
	hasPolicy atomic.Bool
	receivers sync.Map // feedReceiver by feed number
}

func (t *feedTable) Mode() string {
	switch {
	case t.hasPolicy.Load():
		return ""
	case t.plain:
		return feedwire.Plain
	}
	return feedwire.Encrypted
}

func (t *feedTable) Listen(feed uint64, receive feedReceiver) (stop func()) {
	t.receivers.Store(feed, receive)
	return func() { t.receivers.Delete(feed) }
}

// receive passes a packet to its feed's receiver. It drops others, and the node repeats those in the session.
func (t *feedTable) receive(packet stubs.FeedPacket) {
	header, _, err := feedwire.ReadHeader(packet.Envelope)
	if err != nil || t.hasPolicy.Load() {
		return
	}
	if receive, ok := t.receivers.Load(header.Feed); ok {
		receive.(feedReceiver)(packet.Envelope, packet.Report)
	}
}
