package mqtt

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/backpressure"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// receivedSize is the memory for remembering one QoS 2 packet identifier.
const receivedSize = 56

// A receivedPacket is a QoS 2 message that awaits the client's PUBREL.
type receivedPacket struct {
	digest uint64
	entry  *journal.Entry
	size   int // reserved for it
}

// forgetReceived removes the packet identifier of a received QoS 2 message, and reports whether it was known.
func (s *session) forgetReceived(id uint16) bool {
	received, known := s.received[id]
	if known {
		delete(s.received, id)
		s.account.Release(received.size)
		s.record.journal.Delete(received.entry)
	}
	return known
}

// publish handles a PUBLISH. refused is set if the reader has already refused the packet. The message is in its queues
// before the client gets the acknowledgement.
func (c *connection) publish(p *packets.Packet, refused error) error {
	if code := p.PublishValidate(maxAliases); code != packets.CodeSuccess {
		return code
	}
	if err := c.unalias(p); err != nil {
		return err
	}
	if p.FixedHeader.Qos == 2 {
		if err := c.forwards.wait(); err != nil {
			return err
		}
		return c.publishOnce(p, refused)
	}
	if refused == nil {
		refused = c.deliver(p)
	}
	if refused == errForward {
		return nil
	}
	if refused == nil && c.forwards.busy() {
		return c.forwards.acknowledgeInOrder(p)
	}
	if err := c.forwards.wait(); err != nil { // acknowledgements keep their order [MQTT-4.6.0-2]
		return err
	}
	return c.answerPublish(p, packets.Puback, refused)
}

// publishOnce handles a QoS 2 PUBLISH. A duplicate is acknowledged without being delivered again.
func (c *connection) publishOnce(p *packets.Packet, refused error) error {
	s := c.session
	sum := digest(p)
	before, known := s.received[p.PacketID]
	switch {
	case known && refused != nil:
		return refused // the payload was skipped, so the packet cannot be compared with the accepted one
	case refused != nil, known && before.digest == sum:
		return c.answerPublish(p, packets.Pubrec, refused)
	case !known && c.version == 5 && len(s.received) >= maxReceived:
		return packets.ErrReceiveMaximum
	}
	refused = s.account.Reserve(receivedSize)
	if refused == nil {
		refused = c.deliverOnce(p, sum)
		if refused != nil {
			s.account.Release(receivedSize)
		}
	}
	return c.answerPublish(p, packets.Pubrec, refused)
}

// deliverOnce sends a QoS 2 message and remembers its identifier. A stored session writes both to the journal
// atomically.
func (c *connection) deliverOnce(p *packets.Packet, sum uint64) error {
	s := c.session
	ticket, err := s.record.admit(s.name, 0)
	if err != nil {
		return err
	}
	if s.record.journal != nil {
		c.publisher.record = func() *journal.Entry { return s.record.received(ticket, p.PacketID, sum) }
	}
	if err = c.deliver(p); err == nil {
		s.forgetReceived(p.PacketID)
		s.received[p.PacketID] = receivedPacket{sum, c.publisher.recorded, receivedSize}
	}
	c.publisher.record = nil
	c.publisher.recorded = nil
	return err
}

// answerPublish reports the outcome as far as version and QoS allow, and counts a refusal that it cannot report.
func (c *connection) answerPublish(p *packets.Packet, kind byte, refused error) error {
	qos := p.FixedHeader.Qos
	if refused != nil {
		if errors.Is(refused, journal.ErrStopped) {
			return refused // the client repeats it after the restart
		}
		if stopped, ok := refused.(stoppedError); ok {
			return stopped.error
		}
		// Clients give up a message that is refused, but repeat one that is unanswered when the connection ends.
		repeat := backpressure.Passing(refused) && c.fatal(qos, refused) &&
			!backpressure.Oversized(refused, p.FixedHeader.Remaining, c.server.Budget)
		if c.version == 5 && qos > 0 && !repeat {
			c.refuse(kind, p.PacketID, codeOf(refused), refused)
			return nil
		}
		c.server.Drops.Add(drops.Refused, fmt.Sprintf("MQTT topic %.200s: %.200v", p.TopicName, refused), 1)
		if c.fatal(qos, refused) {
			return refused
		}
	}
	if qos > 0 {
		c.acknowledge(kind, p.PacketID, packets.CodeSuccess)
	}
	return nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// digest hashes the topic and payload, to distinguish a retransmission from a new message with the same packet
// identifier. A client that restarts without its in-flight state reuses identifiers. The digest is stored, so it must
// be the same in every process.
func digest(p *packets.Packet) uint64 {
	topic := crc32.ChecksumIEEE([]byte(p.TopicName))
	return uint64(crc32.Update(topic, crc32.IEEETable, p.Payload))<<32 | uint64(crc32.Checksum(p.Payload, castagnoli))
}

// fatal reports whether to disconnect a client whose message was refused, when no reason code can tell it so.
func (c *connection) fatal(qos byte, err error) bool {
	var refused *address.DestinationError
	if errors.As(err, &refused) && refused.Code == address.MalformedName {
		return true
	}
	return qos > 0 && !c.server.Resolver.AcknowledgesFailures()
}

// unalias records the MQTT 5 topic alias that a PUBLISH defines, or replaces the alias that it uses with the topic.
func (c *connection) unalias(p *packets.Packet) error {
	alias := p.Properties.TopicAlias
	if alias == 0 {
		return nil
	}
	if p.TopicName != "" {
		if c.aliases == nil {
			c.aliases = map[uint16]string{}
		}
		if err := c.account.Reserve(len(p.TopicName)); err != nil {
			return err
		}
		c.account.Release(len(c.aliases[alias]))
		c.aliases[alias] = strings.Clone(p.TopicName) // TopicName points into the packet
		return nil
	}
	var ok bool
	if p.TopicName, ok = c.aliases[alias]; !ok {
		return fmt.Errorf("%w: topic alias %d is not defined", packets.ErrProtocolViolation, alias)
	}
	return nil
}

// deliver sends a message. It slows the client down at a rate limit or a full queue.
func (c *connection) deliver(p *packets.Packet) error {
	if err := c.source.Pace(c.login, p.FixedHeader.Remaining, c.publisher.await); err != nil {
		return stoppedError{err}
	}
	if c.isBridgeStatus(p.TopicName) {
		return nil
	}
	m, err := newMessage(p, c.origin, c.server.Resolver, c.login.User())
	if err != nil {
		return err
	}
	if err = c.publisher.send(p.TopicName, m, c.login.User()); err == errForward {
		return cmp.Or(c.forwards.send(p, m), errForward)
	}
	if err == nil || m.QoS == 0 || !backpressure.CanWait(err) {
		return err
	}
	send := func() error { return c.publisher.send(p.TopicName, m, c.login.User()) }
	c.input.Await(func() { err = c.source.Retry(c.server.Patience, send) })
	return err
}

// A stoppedError is the cause for which a connection has ended while its message waited.
type stoppedError struct{ error }

// released handles PUBREL, by which the client confirms that it will not send the message again.
func (c *connection) released(p *packets.Packet) error {
	code := packets.CodeSuccess
	if !c.session.forgetReceived(p.PacketID) {
		code = packets.ErrPacketIdentifierNotFound
	}
	c.acknowledge(packets.Pubcomp, p.PacketID, code)
	return nil
}

func (c *connection) acknowledge(kind byte, id uint16, code packets.Code) {
	p := &packets.Packet{FixedHeader: packets.FixedHeader{Type: kind}, PacketID: id, ReasonCode: code.Code}
	if kind == packets.Pubrel {
		p.FixedHeader.Qos = 1 // MQTT requires these flags on PUBREL
	}
	c.send(p)
}
