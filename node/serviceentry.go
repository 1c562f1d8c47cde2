package node

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// appendServiceEntry appends the handshake's member that answers a client's first lookup of the node's services. The
// handshake precedes the login, so it shows no entry of any other runtime than the node's own.
func appendServiceEntry(n *Node, body []byte) []byte {
	name, err := address.Parse("hyperty://" + n.config.Domain + "/" + message.ServiceName)
	if err != nil {
		return body
	}
	owner, _ := n.registry.Registered(name)
	r, _, _ := n.routes.locate(owner)
	if r == nil || !r.isInternal() {
		return body
	}
	prekey, connected := r.prekey()
	if !connected {
		return body
	}
	body = message.AppendString(append(body, `,"entries":{`...), name.String())
	body = message.AppendString(append(body, `:{"code":200,"value":{"sessions":1,"runtime":`...), owner.String())
	body = message.AppendString(append(body, `},"prekey":`...), prekey)
	return append(body, "}}"...)
}

// appendTopicService appends the handshake's members that name this node's service for non-durable subscriptions.
func appendTopicService(n *Node, body []byte) []byte {
	service := n.config.TopicService
	if service.IsZero() {
		return body
	}
	prekey, connected := n.Prekey(service.Entity())
	if !connected {
		return body
	}
	body = message.AppendString(append(body, `,"topics":`...), service.String())
	return message.AppendString(append(body, `,"topicsPrekey":`...), prekey)
}
