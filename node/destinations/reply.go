package destinations

import (
	"fmt"

	"github.com/hyroute/hyroute/runtime/address"
)

// ReplyTo returns the reply address that a sender has given as the request's name, in the form that all protocols
// understand. A consumer answers there with its own permissions, so ReplyTo refuses what the sender could not do by a
// send of its own. It creates nothing. The error wraps an *address.DestinationError.
func (r *Resolver) ReplyTo(request Request) (uri string, err error) {
	request.Use = Send
	rules := r.rules.Load()
	to, err := r.locate(rules, rules.transports[request.Transport], &request)
	anyText := request.User == nil // without logins, it may be whatever the consumer understands
	// The sender may be a peer that this node does not send to. It may also send to any peer; see decide.
	unknownPeer := to.Host != "" && request.User != nil && !request.User.FromToken && !rules.hasPeer(to.Host)
	if err != nil && (anyText || unknownPeer) {
		return r.Qualify(request.Transport, request.Name), nil
	}
	if err == nil {
		err = r.authorizeReply(&request, &to)
	}
	if err != nil {
		return "", fmt.Errorf("%w; the sender must be able to send to its reply address %.200q", err, request.Name)
	}
	return to.Destination.String(), nil
}

func (rules *rules) hasPeer(host string) bool {
	_, ok := rules.peers[host]
	return ok
}

func (r *Resolver) authorizeReply(request *Request, to *Resolution) error {
	if err := r.authorize(request, to); err != nil {
		return err
	}
	if to.Temporary || to.Host != "" || r.broker.Has(to.Destination) {
		return nil
	}
	if !r.Allows(request.User, create, to.Destination) {
		r.reportRefusal(request.User, create, to.Destination)
		return refuse(address.NoAutoCreate, "permission")
	}
	if to.Queue == "" {
		return nil
	}
	ofTopic := *to // the consumer may know a topic that the sender does not; see meansQueueOfTopic
	ofTopic.Routing = address.Multicast
	return r.authorize(request, &ofTopic)
}
