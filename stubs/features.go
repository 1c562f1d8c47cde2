package stubs

import "github.com/hyroute/hyroute/runtime/address"

// nodeFeatures is what a node says of itself in its handshake. web/src/transport/node-features.ts has the same list.
type nodeFeatures struct {
	Protocol int
	Recheck  bool   // protocol(1)
	Marks    bool   // it measures the socket, which it does unless that is within its process
	Run      string // identifies its process

	// Topics is the address of its own service for non-durable subscriptions, in a cluster.
	Topics, TopicsPrekey string
}

// Topics returns the address of the node's own service for non-durable subscriptions, or "" if it has none.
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
