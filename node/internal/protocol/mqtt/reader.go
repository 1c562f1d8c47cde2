package mqtt

import (
	"errors"
	"fmt"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/protocol/inbound"
)

// incoming is a packet from a client.
type incoming struct {
	packet  *packets.Packet // may be partly decoded after an error
	refused error           // the budget had no room for the payload of this PUBLISH, which was skipped
}

// packetReader reads a client's packets.
type packetReader struct {
	in      *inbound.Buffer
	account *budget.Account
	version byte
	limit   int // maximum packet size, in bytes
}

// decodedSize estimates the memory of a decoded packet.
func decodedSize(p *packets.Packet) int {
	properties := len(p.Properties.User) + len(p.Connect.WillProperties.User)
	return 1024 + p.FixedHeader.Remaining + 32*properties + 80*len(p.Filters)
}

func (r *packetReader) read() inbound.Item[incoming] {
	err := r.in.Await() // first, so that an idle connection holds no packet
	p := &packets.Packet{ProtocolVersion: r.version}
	in := inbound.Item[incoming]{Value: incoming{packet: p}, Charge: inbound.Charge{Account: r.account}}
	header := &p.FixedHeader
	if err == nil {
		err = r.readHeader(header)
	}
	if err != nil {
		in.Err = err
		return in
	}
	body, err := in.Charge.ReadFull(r.in, header.Remaining)
	switch {
	case err == nil:
		in.Err = decode(p, body)
	case !errors.Is(err, budget.ErrExceeded) || header.Type != packets.Publish || decode(p, body) != nil:
		in.Err = err
	default:
		in.Value.refused = err
		_, in.Err = r.in.Discard(header.Remaining - len(body))
	}
	return in
}

func (r *packetReader) readHeader(h *packets.FixedHeader) error {
	first, err := r.in.ReadByte()
	if err != nil {
		return err
	}
	if r.version == 3 {
		first = clearUnusedFlags(first)
	}
	if err := h.Decode(first); err == packets.ErrProtocolViolationQosOutOfRange {
		return packets.ErrMalformedQos // [MQTT-3.3.1-4]
	} else if err != nil {
		return err
	}
	length := make([]byte, 0, 4)
	for b := byte(128); b >= 128 && len(length) < 4; length = append(length, b) {
		if b, err = r.in.ReadByte(); err != nil {
			return err
		}
	}
	s := scanner{rest: length, version: r.version}
	h.Remaining = s.varint()
	if size := 1 + len(length) + h.Remaining; size > r.limit {
		return fmt.Errorf("%w: %d bytes, and limits.messageSize allows %d", packets.ErrPacketTooLarge, size, r.limit)
	}
	return s.err
}

// clearUnusedFlags rewrites the first byte of an MQTT 3.1 packet for the codec, which applies the rules of 3.1.1. In
// 3.1, DUP marks any retried packet, and flags without a meaning may have any value.
func clearUnusedFlags(first byte) byte {
	const dup, qos, retain = 0x08, 0x06, 0x01
	switch first >> 4 {
	case packets.Publish:
		return first &^ dup
	case packets.Pubrel, packets.Subscribe, packets.Unsubscribe:
		return first &^ (dup | retain)
	}
	return first &^ (dup | qos | retain)
}

// decode validates a packet's body and decodes it into p. It recovers because the codec panics on some truncated
// packets.
func decode(p *packets.Packet, body []byte) (err error) {
	defer func() {
		if recover() != nil {
			err = packets.ErrMalformedPacket
		}
	}()
	if err := checkWellFormed(p, body); err != nil {
		return err
	}
	switch p.FixedHeader.Type {
	case packets.Connect:
		return p.ConnectDecode(body)
	case packets.Publish:
		return p.PublishDecode(body)
	case packets.Puback:
		return p.PubackDecode(body)
	case packets.Pubrec:
		return p.PubrecDecode(body)
	case packets.Pubrel:
		return p.PubrelDecode(body)
	case packets.Pubcomp:
		return p.PubcompDecode(body)
	case packets.Subscribe:
		return p.SubscribeDecode(body)
	case packets.Unsubscribe:
		return p.UnsubscribeDecode(body)
	case packets.Pingreq:
		return nil
	case packets.Disconnect:
		if len(body) == 1 {
			p.ReasonCode = body[0] // the codec skips a reason code that no property length follows
		}
		return p.DisconnectDecode(body)
	}
	return packets.ErrProtocolViolation
}
