package stubs

import "github.com/hyroute/hyroute/runtime/address"

// nodeFeatures is what a node can do, as its handshake says. web/src/transport/node-features.ts has the same list.
type nodeFeatures struct {
	Prekeys bool // it stores prekeys
	Permits bool // it answers WatchPeer
	Marks   bool // it echoes marks, reports backlogs, and answers while a long upload arrives. compat(0.5.0)
	Recheck bool // it offers notices of lost state. compat(0.6.0)

	// Run identifies its process. With that, a re-open counts as an open if its session is gone. compat(0.5.0)
	Run string

	// Topics is the address of its own service for plain subscriptions, in a cluster. compat(0.8.0)
	Topics, TopicsPrekey string
}

// Topics returns the address of the node's own service for plain subscriptions, or "" if it has none.
func (s *Socket) Topics() string { return s.node.Topics }

// Topics is Socket.Topics for the latest connection. known is false before the first.
func (n *Node) Topics() (service string, known bool) {
	if latest := n.topics.Load(); latest != nil {
		return *latest, true
	}
	return "", false
}

func (n *Node) learnTopics(s *Socket) {
	n.topics.Store(new(s.node.Topics))
	if service, err := address.Parse(s.node.Topics); err == nil {
		n.LearnPrekey(service.Entity(), s.node.TopicsPrekey)
	}
}
