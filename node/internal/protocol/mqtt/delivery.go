package mqtt

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/protocol/oversize"
	"github.com/hyroute/hyroute/runtime/address"
)

// written is called after the items were written. It settles QoS 0 and omitted deliveries, and lets further deliveries
// follow.
func (c *connection) written(items []outgoing) {
	size := 0
	for i := range items {
		if items[i].flushed != nil {
			close(items[i].flushed)
		}
		f := items[i].flight
		if f == nil {
			continue
		}
		size += len(f.delivery.Message.Body)
		f.delivery.Seen()
		if f.omitted != "" {
			c.omit(f)
		}
		if f.qos == 0 {
			f.delivery.Accept()
			c.session.replenish(f)
		}
	}
	if size > 0 {
		c.session.wrote(size)
	}
}

// omit settles a delivery that appendPublish skipped, as if the client had acknowledged it.
func (c *connection) omit(f *flight) {
	c.session.record.journal.Hold() // the identifier and its message change together
	defer c.session.record.journal.Release()
	if f.omitted == drops.TooLarge {
		f.delivery.TooLarge(f.excess) // the acknowledgement then only frees the identifier
	} else {
		c.server.Drops.Add(f.omitted, f.delivery.Message.To.String(), 1)
	}
	if f.qos > 0 {
		c.session.answered(c, &packets.Packet{FixedHeader: packets.FixedHeader{Type: packets.Puback}, PacketID: f.id})
	}
}

// appendPublish appends the PUBLISH for a delivery to b. It skips the delivery and sets f.omitted if the message has
// expired, is no longer permitted, exceeds the client's maximum packet size [MQTT-3.1.2-25], or has a topic or headers
// too large to send.
func (c *connection) appendPublish(b []byte, f *flight) []byte {
	m := f.delivery.Message
	of := f.subscription
	p := packets.Packet{
		FixedHeader: packets.FixedHeader{
			Type: packets.Publish, Qos: f.qos, Dup: f.sent && f.qos > 0, Retain: m.Stored,
		},
		ProtocolVersion: c.version, PacketID: f.id,
		Mods: packets.Mods{AllowResponseInfo: true}, // without this the codec omits the response topic
	}
	if of == of.session.main {
		for _, b := range f.delivery.Matched {
			of = c.session.subscriptionOf(b)
			of.describe(&p, m)
		}
	} else {
		of.describe(&p, m)
	}
	p.TopicName = c.lastTopic.write(of.to.Form, m.To.Name)
	f.omitted = c.dropReason(f)
	if f.omitted != "" {
		return b
	}
	if len(p.TopicName) > maxStringLength {
		f.omitted = drops.TooLarge
		f.excess = oversize.Reason(len(p.TopicName), "MQTT's topic length", maxStringLength)
		return b
	}
	if c.version == 5 {
		if c.writer.ReserveHeaders(c.account, m) != nil {
			f.omitted = drops.TooLarge
			f.excess = oversize.Headers
			return b
		}
		c.setProperties(&p.Properties, m)
		if f.delivery.Again && !f.sent {
			// DUP only marks a repeat to the same client, so a property marks other redeliveries.
			p.Properties.User = append(p.Properties.User, packets.UserProperty{Key: "redelivered", Val: "true"})
		}
	}
	start := len(b)
	limit := int(min(cmp.Or(c.maxPacketSize, largestPacket), largestPacket))
	b = appendPublishHeader(b, &p, len(m.Body))
	if size := len(b) - start + len(m.Body); size > limit {
		f.omitted = drops.TooLarge
		f.excess = oversize.Reason(size, "the client's maximum packet size", limit)
		return b[:start]
	}
	return c.writer.Append(b, m.Body)
}

// dropReason returns the reason why a message must not be sent, or "" if there is none.
func (c *connection) dropReason(f *flight) drops.Reason {
	switch m := f.delivery.Message; {
	case !f.sent && !m.Expires.IsZero() && !time.Now().Before(m.Expires):
		return drops.Expired
	case f.subscription == c.session.main && !c.mayConsume(&m.To):
		return drops.NotAuthorized
	}
	return ""
}

// A permittedTopic caches the last topic that a user was allowed to consume.
type permittedTopic struct {
	user *destinations.User
	name string
}

// mayConsume reports whether the login may consume from topic. Each message of the session's queue is checked, because
// the session keeps its in-flight messages from one login to the next.
func (c *connection) mayConsume(topic *address.Destination) bool {
	asked := permittedTopic{c.login.User(), topic.Name}
	if asked == c.lastPermitted {
		return true
	}
	permitted := c.server.Resolver.Authorize(asked.user, destinations.Consume, *topic) == nil
	if permitted && !topic.Temporary {
		c.lastPermitted = asked
	}
	return permitted
}

// appendPublishHeader encodes a PUBLISH without its payload, which the codec would copy. payload is the payload's
// length.
func appendPublishHeader(b []byte, p *packets.Packet, payload int) []byte {
	buffer := bytes.NewBuffer(b)
	if err := p.PublishEncode(buffer); err != nil {
		panic("mqtt: cannot encode a PUBLISH: " + err.Error())
	}
	rest := p.FixedHeader.Remaining
	length := binary.AppendUvarint(make([]byte, 0, 5), uint64(rest+payload))
	return slices.Replace(buffer.Bytes(), len(b)+1, buffer.Len()-rest, length...)
}

// describe applies the subscription's identifier and Retain As Published option to an outgoing PUBLISH.
func (sub *subscription) describe(p *packets.Packet, m *broker.Message) {
	options := sub.options.Load()
	if options.Identifier > 0 && p.ProtocolVersion == 5 {
		p.Properties.SubscriptionIdentifier = append(p.Properties.SubscriptionIdentifier, options.Identifier)
	}
	p.FixedHeader.Retain = p.FixedHeader.Retain || options.RetainAsPublished && m.Retain
}

// topicName caches the spelling of the topic that was delivered last.
type topicName struct {
	form       address.Form
	name, text string
}

func (t *topicName) write(form address.Form, name string) string {
	if t.name != name || t.form != form {
		*t = topicName{form, name, form.Write(name)}
	}
	return t.text
}

// setProperties fills in the MQTT 5 properties of an outgoing message.
func (c *connection) setProperties(p *packets.Properties, m *broker.Message) {
	if sendable(m.ContentType) {
		p.ContentType = m.ContentType
	}
	if m.ReplyTo != "" {
		// MQTT topics are unambiguous, so this restores the topic exactly as the requester wrote it [MQTT-3.3.2-15].
		if topic := c.server.Resolver.UnqualifyFor(c.login.User(), destinations.MQTT, m.ReplyTo); sendable(topic) {
			p.ResponseTopic = topic
		}
	}
	if m.CorrelationID != "" && len(m.CorrelationID) <= maxStringLength {
		p.CorrelationData = []byte(m.CorrelationID)
	}
	if m.Text {
		p.PayloadFormat = 1
		p.PayloadFormatFlag = true
	}
	if !m.Expires.IsZero() {
		// The interval is the remaining lifetime, rounded up to whole seconds.
		p.MessageExpiryInterval = uint32(max(1, (time.Until(m.Expires)+time.Second-1)/time.Second))
	}
	for _, h := range m.Headers {
		if sendable(h.Key) && sendable(h.Value) && !destinations.IsUserHeader(h.Key) {
			p.User = append(p.User, packets.UserProperty{Key: h.Key, Val: h.Value})
		}
	}
	p.User = appendNodeProperties(p.User, m)
	if m.User != "" && sendable(m.User) {
		p.User = append(p.User, packets.UserProperty{Key: destinations.UserHeader, Val: m.User})
	}
}

// largestPacket is the size of the largest MQTT packet: a fixed header plus the maximum remaining length.
const largestPacket = 5 + 1<<28 - 1

// maxStringLength is the maximum length of an MQTT string, in bytes.
const maxStringLength = 65535

// sendable reports whether s is a valid MQTT string. Messages from other protocols may contain strings that are not.
func sendable(s string) bool {
	return len(s) <= maxStringLength && utf8.ValidString(s) && strings.IndexByte(s, 0) < 0
}
