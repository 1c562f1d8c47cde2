package convert

import (
	"bytes"
	"slices"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

// Adopt validates m.AMQP, which Encode trusts, and updates it to match m: the reply address becomes m.ReplyTo, and a
// user-id other than m.User is removed. Use it when the sender's reply address or user-id is not valid on this node as
// written, for example when the reply address is a connection's alias.
func Adopt(m *broker.Message) error {
	var parsed codec.Message
	if err := parsed.Parse(m.AMQP); err != nil {
		return err
	}
	if err := decodeProperties(&broker.Message{}, parsed.Application); err != nil {
		return err
	}
	p := parsed.Properties
	p.ReplyTo = m.ReplyTo
	if m.User != "" && string(p.UserID) != m.User {
		p.UserID = nil
	}
	if p.ReplyTo == parsed.Properties.ReplyTo && len(p.UserID) == len(parsed.Properties.UserID) {
		return nil
	}
	rest := parsed.Bare
	if first, after, _ := codec.Split(rest); first.Descriptor() == codec.TypeProperties {
		rest = after
	}
	m.AMQP = slices.Concat(m.AMQP[:len(m.AMQP)-len(parsed.Bare)], codec.Append(nil, &p), rest)
	// the body must not keep the old encoding in memory
	m.Body = bytes.Clone(m.Body)
	m.BodyInAMQP = false
	return nil
}
