package world

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
)

// contacts holds what entitles other runtimes to a body's IP addresses. It outlasts restarts, as stored state does.
type contacts struct {
	entitled map[address.Address]bool   // the body has sent to them, or a listener has accepted their message
	senders  map[uint64]address.Address // of the messages that listeners have, by delivery
}

func newContacts() contacts {
	return contacts{map[address.Address]bool{}, map[uint64]address.Address{}}
}

// checkPrivacy fails if a step dials or answers a runtime that is not entitled to a direct connection.
func (b *body) checkPrivacy(events []engine.Event, effects []engine.Effect) {
	c := &b.contacts
	for _, e := range events {
		if taken, ok := e.(*engine.DeliveryTaken); ok {
			if sender, open := c.senders[taken.Delivery]; open && !taken.Automatic {
				c.entitled[sender] = true
			}
			delete(c.senders, taken.Delivery)
		}
	}
	for _, e := range effects {
		var peer address.Address
		switch e := e.(type) {
		case *engine.Routed:
			if e.By == "session" && e.Reason != "not-wanted" {
				c.entitled[e.Peer] = true
			}
		case *engine.DialPeer:
			peer = e.Peer
		case *engine.AnswerPeer:
			peer = e.Peer
		}
		if !peer.IsZero() && !c.entitled[peer] {
			b.w.fail("private-addresses", "%s reveals its IP addresses to %s, which is a stranger", b.name, peer)
		}
	}
}

// noteSender remembers the runtime that posts a message, because another may have replaced it when that arrives.
func (w *World) noteSender(id identity, url address.Address) {
	if w.senders == nil {
		w.senders = map[identity]address.Address{}
	}
	w.senders[identity{body: id.body, life: id.life}] = url
}

func (w *World) senderOf(id identity) address.Address {
	return w.senders[identity{body: id.body, life: id.life}]
}
