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
	if err != nil && request.User == nil { // without logins, it may be any text that the consumer understands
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
