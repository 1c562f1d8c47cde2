package mqtt

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/mochi-mqtt/server/v2/packets"
)

// These limits exist because a decoded filter or user property takes many times its size on the wire.
const (
	maxFiltersPerPacket = 1 << 16
	maxUserProperties   = 1 << 14
)

// reasonCodes are the codes that a client may send, by packet type. A DISCONNECT ends the connection with any code.
var reasonCodes = [...]string{
	packets.Puback:  "\x00\x10\x80\x83\x87\x90\x91\x97\x99",
	packets.Pubrec:  "\x00\x10\x80\x83\x87\x90\x91\x97\x99",
	packets.Pubrel:  "\x00\x92",
	packets.Pubcomp: "\x00\x92",
}

// checkWellFormed enforces the rules that the codec skips and that cannot be seen in a decoded packet: trailing bytes,
// reserved bits, repeated properties and forbidden zero values.
func checkWellFormed(p *packets.Packet, body []byte) error {
	s := scanner{rest: body, version: p.ProtocolVersion}
	switch kind := p.FixedHeader.Type; kind {
	case packets.Connect:
		s.connect()
		p.ProtocolVersion = s.version // a refusal must be in the client's version
	case packets.Publish:
		s.binary()
		if p.FixedHeader.Qos > 0 {
			s.packetID()
		}
		s.properties()
		return s.err
	case packets.Puback, packets.Pubrec, packets.Pubrel, packets.Pubcomp:
		s.packetID()
		s.allow(strings.IndexByte(reasonCodes[kind], s.reason()) >= 0, "invalid reason code")
	case packets.Subscribe, packets.Unsubscribe:
		s.packetID()
		s.properties()
		s.filters(kind == packets.Subscribe)
	case packets.Disconnect:
		s.reason()
	case packets.Pingreq:
	default: // AUTH too, since no authentication method is ever agreed
		return fmt.Errorf("%w: unexpected packet type %d", packets.ErrProtocolViolation, kind)
	}
	s.require(len(s.rest) == 0, "extra bytes after the last field")
	return s.err
}

// scanner walks over a packet's fields. It keeps the first error, and reads zeros after it.
type scanner struct {
	rest    []byte
	version byte
	err     error
}

func (s *scanner) fail(code packets.Code, cause string) {
	if s.err == nil {
		s.err = fmt.Errorf("%w: %s", code, cause)
	}
	s.rest = nil
}

// require reports a Malformed Packet unless ok.
func (s *scanner) require(ok bool, cause string) {
	if !ok {
		s.fail(packets.ErrMalformedPacket, cause)
	}
}

// allow reports a Protocol Error unless ok.
func (s *scanner) allow(ok bool, cause string) {
	if !ok {
		s.fail(packets.ErrProtocolViolation, cause)
	}
}

func (s *scanner) take(n int) (field []byte) {
	s.require(n <= len(s.rest), "a field is cut off")
	if s.err == nil {
		field = s.rest[:n]
		s.rest = s.rest[n:]
	}
	return field
}

func (s *scanner) integer(size int) (n uint32) {
	for _, b := range s.take(size) {
		n = n<<8 | uint32(b)
	}
	return n
}

func (s *scanner) varint() (n int) {
	for i := range 4 {
		b := int(s.integer(1))
		n |= b & 127 << (7 * i)
		if b < 128 {
			s.require(b > 0 || i == 0 || s.version < 5, "a length is not in its shortest form") // [MQTT-1.5.5-1]
			return n
		}
	}
	s.require(false, "a length has more than four bytes")
	return 0
}

func (s *scanner) binary() []byte { return s.take(int(s.integer(2))) }

func (s *scanner) text() []byte {
	b := s.binary()
	// [MQTT-1.5.4-1, -2]
	s.require(utf8.Valid(b) && bytes.IndexByte(b, 0) < 0, "a string contains NUL or invalid UTF-8")
	return b
}

func (s *scanner) packetID() { s.allow(s.integer(2) != 0, "the packet identifier is 0") }

// reason reads a reason code and properties, each of which may be left out.
func (s *scanner) reason() (code byte) {
	if s.version == 5 && len(s.rest) > 0 {
		code = byte(s.integer(1))
		if len(s.rest) > 0 {
			s.properties()
		}
	}
	return code
}

func (s *scanner) filters(withOptions bool) {
	for n := 1; len(s.rest) > 0; n++ {
		filter := s.text()
		if withOptions {
			s.require(s.integer(1)&0xc0 == 0, "reserved subscription option bits are set") // [MQTT-3.8.3-5]
		} else {
			s.allow(len(filter) > 0, "a topic filter is empty") // [MQTT-4.7.3-1]
		}
		if n > maxFiltersPerPacket {
			s.fail(packets.ErrQuotaExceeded, fmt.Sprintf("more than %d filters in one packet", maxFiltersPerPacket))
		}
	}
}

// The connect flags.
const (
	flagReserved   = 0x01
	flagWill       = 0x04
	flagWillQoS    = 0x18
	flagWillRetain = 0x20
	flagPassword   = 0x40
	flagUser       = 0x80
)

func (s *scanner) connect() {
	name := string(s.binary())
	s.version = byte(s.integer(1))
	if s.version&^bridgeFlag < 5 {
		s.version &^= bridgeFlag
	}
	s.allow(name == "MQTT" || name == "MQIsdp", "the protocol name is not MQTT")
	if s.version < 3 || s.version > 5 || (name == "MQIsdp") != (s.version == 3) {
		s.version = 4
		s.fail(packets.ErrUnsupportedProtocolVersion, "expected MQTT 3.1, 3.1.1 or 5")
	}
	header := s.take(3) // flags and keep-alive
	if s.err != nil {
		return
	}
	flags := header[0]
	s.require(flags&flagWillQoS != flagWillQoS, "the will has QoS 3")
	s.allow(s.version == 5 || flags&(flagUser|flagPassword) != flagPassword, "a password needs a user name")
	if s.version > 3 { // 3.1 disregards these bits
		s.require(flags&flagReserved == 0, "the reserved connect flag is set")
		s.allow(flags&flagWill != 0 || flags&(flagWillQoS|flagWillRetain) == 0, "will options without a will")
	}
	s.properties()
	s.text()
	if flags&flagWill != 0 {
		s.properties()
		s.text()
		s.binary()
	}
	present := func(flag byte) bool {
		if s.version == 3 && len(s.rest) == 0 {
			header[0] &^= flag // in 3.1 the packet's length overrides the flag; the codec does not know that
		}
		return header[0]&flag != 0
	}
	hasUser := present(flagUser)
	if hasUser {
		s.text()
	}
	hasPassword := present(flagPassword)
	if hasPassword {
		s.binary()
	}
}

// properties checks a property list. The codec checks which properties each packet type may have.
func (s *scanner) properties() {
	if s.version < 5 {
		return
	}
	list := s.take(s.varint())
	after := s.rest
	s.rest = list
	var seen uint64
	for users := 0; len(s.rest) > 0; {
		id := byte(s.integer(1))
		if id == packets.PropUser {
			users++
			if users > maxUserProperties {
				s.fail(packets.ErrQuotaExceeded, fmt.Sprintf("more than %d user properties", maxUserProperties))
			}
		} else if seen&(1<<id) != 0 {
			s.allow(false, fmt.Sprintf("property %#02x appears twice", id))
		}
		seen |= 1 << id
		s.property(id)
	}
	s.allow(seen&(1<<packets.PropAuthenticationData) == 0 || seen&(1<<packets.PropAuthenticationMethod) != 0,
		"authentication data without a method")
	if s.err == nil {
		s.rest = after
	}
}

func (s *scanner) property(id byte) {
	switch id {
	case packets.PropPayloadFormat, packets.PropRequestProblemInfo, packets.PropRequestResponseInfo:
		s.allow(s.integer(1) <= 1, "a flag property is neither 0 nor 1")
	case packets.PropTopicAlias, packets.PropTopicAliasMaximum:
		s.take(2)
	case packets.PropMessageExpiryInterval, packets.PropSessionExpiryInterval, packets.PropWillDelayInterval:
		s.take(4)
	case packets.PropReceiveMaximum:
		s.allow(s.integer(2) != 0, "Receive Maximum is 0")
	case packets.PropMaximumPacketSize:
		s.allow(s.integer(4) != 0, "Maximum Packet Size is 0")
	case packets.PropSubscriptionIdentifier:
		s.allow(s.varint() != 0, "Subscription Identifier is 0")
	case packets.PropResponseTopic:
		topic := s.text()
		s.allow(len(topic) > 0 && !bytes.ContainsAny(topic, "+#"), "Response Topic is empty or has a wildcard")
	case packets.PropContentType, packets.PropAuthenticationMethod, packets.PropReasonString,
		packets.PropServerReference:
		s.text()
	case packets.PropCorrelationData, packets.PropAuthenticationData:
		s.binary()
	case packets.PropUser:
		s.text()
		s.text()
	default:
		s.require(false, fmt.Sprintf("unexpected property %#02x", id))
	}
}
