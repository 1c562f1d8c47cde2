package mqtt

import (
	"errors"
	"strings"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

const maxTopicCache = 1 << 20 // bytes

// publisher sends one client's messages to the broker, and caches what its topics resolve to.
type publisher struct {
	server *Server
	await  func(func()) // runs a wait for a peer node; nil without a connection. If set, send may return errForward
	topics map[string]topic
	bytes  int // reserved for topics
	// The cache is valid only for this resolver version and this user.
	version uint64
	user    *destinations.User

	record   func() *journal.Entry // if set, adds a journal entry atomically with the next message
	recorded *journal.Entry        // the entry that record returned
}

// errForward means that a message is addressed to a peer node, and is left for the connection's pipeline.
var errForward = errors.New("mqtt: the message is for a peer node")

type topic struct {
	to      address.Destination
	adopted bool
}

func (p *publisher) send(name string, m *broker.Message, user *destinations.User) error {
	for retried := false; ; retried = true {
		t, err := p.resolve(name, user)
		if err != nil {
			return err
		}
		m.To = t.to
		m.Mandatory = t.adopted
		m.User = user.ID()
		m.Info = user.Details()
		switch {
		case t.to.Host == "" || p.await == nil:
			err = p.stage(m)
		case m.QoS < 2:
			return errForward
		default:
			err = p.stageAtPeer(m)
		}
		if !errors.Is(err, broker.ErrNoAddress) || retried {
			return err
		}
		p.clear() // the address was deleted after it was resolved
	}
}

func (p *publisher) stageAtPeer(m *broker.Message) (err error) {
	p.await(func() { err = p.stage(m) })
	return err
}

// stage sends a message to the broker without waiting for the disk. The connection's writer waits for the disk before
// it sends the acknowledgement.
func (p *publisher) stage(m *broker.Message) error {
	b := p.server.Broker
	if p.record == nil {
		return b.Stage(m)
	}
	result := make(chan error, 1)
	batch := broker.Batch{Sends: []*broker.Message{m}, Staged: true, Record: func() { p.recorded = p.record() }}
	b.Commit(batch, func(err error) {
		if err != nil && !errors.Is(err, journal.ErrStopped) { // a peer node can refuse a stored message
			b.Local().Journal().Delete(p.recorded)
		}
		result <- err
	})
	return <-result
}

func (p *publisher) resolve(name string, user *destinations.User) (topic, error) {
	if v := p.server.Resolver.Version(); v != p.version || user != p.user || p.bytes >= maxTopicCache {
		p.clear()
		p.version = v
		p.user = user
	}
	if t, ok := p.topics[name]; ok {
		return t, nil
	}
	name = strings.Clone(name) // it points into the packet
	r, err := p.server.Resolver.Resolve(destinations.Request{
		Transport: destinations.MQTT, Name: name, Use: destinations.Send, User: user,
	})
	t := topic{r.Destination, r.Adopted}
	size := 192 + len(name) + len(r.Name)
	// Creating an address changes the version, so that result would be stale at once.
	cacheable := err == nil && r.Effect != destinations.Made
	if !cacheable {
		return t, err
	}
	refused := p.server.Budget.Reserve(budget.Buffers, size, maxTopicCache)
	if refused == nil {
		if p.topics == nil {
			p.topics = map[string]topic{}
		}
		p.topics[name] = t
		p.bytes += size
	}
	return t, err
}

func (p *publisher) clear() {
	p.server.Budget.Release(budget.Buffers, p.bytes)
	p.topics = nil
	p.bytes = 0
}

// newMessage converts a PUBLISH. Decoded fields point into the packet, so they are copied where they would keep more
// memory alive than the broker counts.
func newMessage(
	p *packets.Packet, origin string, r *destinations.Resolver, user *destinations.User,
) (*broker.Message, error) {
	x := &p.Properties
	m := &broker.Message{
		Body: p.Payload, QoS: p.FixedHeader.Qos, Retain: p.FixedHeader.Retain, Origin: origin,
		ContentType: strings.Clone(x.ContentType), CorrelationID: string(x.CorrelationData), Text: x.PayloadFormat == 1,
	}
	if p.FixedHeader.Remaining-len(p.Payload) > 64+len(p.Payload)/8 {
		m.Body = append([]byte(nil), p.Payload...)
	}
	var err error
	if m.ReplyTo, err = replyTo(x, r, user); err != nil {
		return nil, err
	}
	if x.MessageExpiryInterval > 0 {
		m.Expires = time.Now().Add(time.Duration(x.MessageExpiryInterval) * time.Second)
	}
	return m, readUserProperties(x.User, m)
}

// replyTo returns the reply address for a response topic, or "" if there is none.
func replyTo(x *packets.Properties, r *destinations.Resolver, user *destinations.User) (string, error) {
	if x.ResponseTopic == "" {
		return "", nil
	}
	name := strings.Clone(x.ResponseTopic)
	return r.ReplyTo(destinations.Request{Transport: destinations.MQTT, Name: name, User: user})
}
