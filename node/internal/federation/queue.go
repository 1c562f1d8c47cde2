package federation

import (
	"errors"
	"fmt"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/protocol/nativewire"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// A queue is the local proxy for a peer's queue or topic.
type queue struct {
	peer *peer
	at   address.Destination
}

// Consume implements broker.Queue. It waits for the peer's answer.
func (q *queue) Consume(r broker.Receiver, o broker.ConsumerOptions) (broker.Consumer, error) {
	switch {
	case o.NoLocal:
		return nil, broker.LocalOnly("no-local")
	case o.Browse:
		return startBrowser(q, r, o.Selector)
	}
	return startConsumer(q, r, o)
}

// Page implements broker.Queue.
func (q *queue) Page(at *broker.Position, s *broker.Selector, limit int) (page []*broker.Message, err error) {
	answer, err := q.peer.ask(&message.DestinationRequest{
		Do: "browse", At: q.peer.name(q.at), Selector: s.String(), Position: at[:], Limit: limit, Pull: &message.Pull{},
	})
	if err != nil {
		return nil, err
	}
	for _, queued := range answer.Messages {
		m, err := q.message(queued.From, &queued.Properties, queued.Body)
		if err != nil {
			return nil, fmt.Errorf("%w: invalid message from %s: %v", broker.ErrAway, q.at, err)
		}
		page = append(page, m)
	}
	copy(at[:], answer.Position)
	return page, nil
}

// BrowsePages implements broker.Queue.
func (q *queue) BrowsePages(s *broker.Selector, limit int, visit func([]*broker.Message) error) error {
	for at := new(broker.Position); ; {
		page, err := q.Page(at, s, limit)
		if err != nil || len(page) == 0 {
			return err
		}
		if err := visit(page); err != nil {
			return err
		}
	}
}

// message converts a message from the peer. The result has no user, because this node has not authenticated the sender.
func (q *queue) message(from string, p *message.Properties, body []byte) (*broker.Message, error) {
	p.ReplyTo = withHost(p.ReplyTo, q.at.Host)
	m, err := nativewire.Message(p, body, "")
	if err != nil {
		return nil, err
	}
	m.To = q.at
	m.Stored = p.Retain
	if q.at.Routing == address.Multicast { // q.at may be a pattern, so use the message's own topic
		if topic, err := address.Topic(from); err == nil {
			m.To.Name = topic.Name
		}
	}
	return m, nil
}

// Only the peer manages the queue, so the remaining methods of broker.Queue have no effect. To browse, use Page, which
// can return an error.

func (*queue) Collect(broker.Binding) error                        { return errors.ErrUnsupported }
func (*queue) Bind(broker.Binding)                                 {}
func (*queue) TryBind(broker.Binding) error                        { return nil }
func (*queue) SetGuard(string, broker.Guard)                       {}
func (*queue) FollowScope()                                        {}
func (*queue) SetAbsent(bool) bool                                 { return false }
func (q *queue) AddAsOfNow() func(*broker.Message, broker.Binding) { return q.Add }
func (*queue) Unbind(string) bool                                  { return false }
func (*queue) Add(*broker.Message, broker.Binding)                 {}
func (*queue) Browse() []*broker.Message                           { return nil }
func (*queue) Delete()                                             {}
