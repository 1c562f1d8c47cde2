package mqtt

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/protocol/inbound"
	"github.com/hyroute/hyroute/node/internal/writer"
)

// connection is the state of one client connection. The goroutine that runs Server.Serve reads and handles its packets.
type connection struct {
	forwards forwards
	server   *Server
	remote   string
	surplus  Surplus
	source   *inbound.Reader
	reader   packetReader
	input    inbound.Input[incoming]
	writer   *writer.Writer[outgoing]
	account  *budget.Account // input buffers and topic aliases
	gone     chan struct{}   // closed once leave has finished

	// Set by CONNECT.
	version         byte
	name            sessionKey
	origin          string // hash of the user and the client ID; see sessionKey.origin
	login           *auth.Login
	keepAlive       time.Duration
	maxPacketSize   uint32 // the client's Maximum Packet Size; 0: unlimited
	bridge          bool   // see bridgeFlag
	noReasonStrings bool   // the client wants no reason strings (Request Problem Information is 0)
	receiveMaximum  uint16 // the client's Receive Maximum: its limit of unacknowledged QoS 1 and 2 deliveries
	session         *session
	will            *will

	aliases       map[uint16]string
	publisher     publisher
	lastTopic     topicName      // used by the writer's goroutine only
	lastPermitted permittedTopic // used by the writer's goroutine only
}

func newConnection(s *Server, conn net.Conn) *connection {
	c := &connection{
		server: s, remote: conn.RemoteAddr().String(), source: inbound.NewReader(conn), version: 4,
		account: s.Budget.Account(budget.Buffers), gone: make(chan struct{}),
	}
	if returning, ok := conn.(*SurplusConn); ok {
		c.surplus = returning.Surplus
	}
	c.forwards.connection = c
	c.publisher = publisher{server: s, await: c.input.Await}
	c.reader = packetReader{
		in: inbound.NewBuffer(c.source), account: c.account, version: 4,
		limit: min(s.packetLimit(), maxConnectSize),
	}
	c.input = inbound.Input[incoming]{
		Account: c.account, Read: c.reader.read, Overtake: c.overtake,
		Size:    func(in incoming) int { return decodedSize(in.packet) },
		Stalled: c.answerPing, // a PINGREQ may be stuck behind more input than can be held
	}
	c.writer = writer.New(conn, writeTimeout, maxQueuedOutput, c.encode, c.written)
	c.writer.OnError(c.source.WriteFailed)
	if s.Broker.Local().Journal() != nil {
		c.writer.Gate(c.awaitStored)
	}
	return c
}

// serve performs the handshake, and then reads and handles packets until the connection ends.
func (c *connection) serve() error {
	if err := c.handshake(); err != nil {
		return err
	}
	for {
		in := c.input.Next()
		err := in.Err
		if err == nil {
			err = c.handle(in.Value)
		}
		in.Charge.Release()
		if err != nil {
			err = cmp.Or(c.forwards.finish(), err)
			c.sendDisconnect(err)
			return err
		}
		c.writer.Wait()
	}
}

// takeOver disconnects the client because another connection takes over its session, and waits for the cleanup.
func (c *connection) takeOver() {
	c.source.StopWithin(packets.ErrSessionTakenOver, time.Second)
	<-c.gone
}

// sendDisconnect sends an MQTT 5 client a DISCONNECT with the reason code for err, if there is one.
func (c *connection) sendDisconnect(err error) {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = packets.ErrKeepAliveTimeout
	}
	// An error without a specific code means that the client ended the connection.
	if code := codeOf(err); c.version == 5 && code != packets.ErrUnspecifiedError {
		c.refuse(packets.Disconnect, 0, code, err)
	}
}

func (c *connection) handle(in incoming) error {
	if err := c.source.Denied(); err != nil {
		return err
	}
	switch p := in.packet; p.FixedHeader.Type {
	case packets.Connect:
		return packets.ErrProtocolViolationSecondConnect
	case packets.Publish:
		return c.publish(p, in.refused)
	case packets.Pubrel:
		return c.released(p)
	case packets.Puback, packets.Pubrec, packets.Pubcomp:
		if !c.session.expects(p) {
			return fmt.Errorf("%w: the acknowledgement does not fit the message's QoS", packets.ErrProtocolViolation)
		}
		c.session.answered(c, p)
	case packets.Subscribe:
		return c.subscribe(p)
	case packets.Unsubscribe:
		return c.unsubscribe(p)
	case packets.Pingreq:
		c.answerPing()
	case packets.Disconnect:
		if p.Properties.SessionExpiryIntervalFlag {
			if c.session.expiry == 0 && p.Properties.SessionExpiryInterval > 0 {
				return packets.ErrProtocolViolationZeroNonZeroExpiry
			}
			c.session.expiry = c.server.capExpiry(p.Properties.SessionExpiryInterval)
		}
		if p.ReasonCode == packets.CodeSuccess.Code { // any other code publishes the will [MQTT-3.14.4-3]
			c.will.discard()
			c.will = nil
		}
		return errDisconnected
	}
	return nil
}

// overtake handles pings [MQTT-3.12.4-1] and acknowledgements that are behind a waiting packet.
func (c *connection) overtake(in incoming) (handled bool, err error) {
	switch in.packet.FixedHeader.Type {
	case packets.Pingreq, packets.Puback, packets.Pubrec, packets.Pubcomp:
		err = c.handle(in)
		c.writer.Wait()
		return true, err
	}
	return false, nil
}

func (c *connection) answerPing() {
	c.send(&packets.Packet{FixedHeader: packets.FixedHeader{Type: packets.Pingresp}})
}

// awaitPeer calls work, which waits for the peer node host. Without a host, work does not wait.
func (c *connection) awaitPeer(host string, work func()) {
	if host == "" {
		work()
		return
	}
	c.input.Await(work)
}

// leave cleans up after the connection has ended. It hands the will to the session, which then expires or waits for a
// reconnect.
func (c *connection) leave() {
	defer func() {
		c.server.mu.Lock()
		if c.server.connections[c.name] == c {
			delete(c.server.connections, c.name)
		}
		c.server.mu.Unlock()
		close(c.gone)
	}()
	defer c.account.Close()
	c.publisher.clear()
	if c.login != nil {
		c.login.Close()
		c.login.OnEnd(func(error) {}) // a delayed will keeps the login, which must not keep the connection
		c.login.OnChange(nil)
	}
	if c.session == nil {
		c.will.discard()
		c.writer.Close()
		return
	}
	c.session.suspend(c)
	if c.will != nil && c.source.Denied() != nil {
		c.will.refused()
		c.will.discard()
		c.will = nil
	}
	c.session.keepOffline(c.will, time.Now())
}

// outgoing is an item in the writer's queue: either a control packet or a delivery.
type outgoing struct {
	packet  *packets.Packet
	flight  *flight
	flushed chan struct{} // if not nil, closed once the item is written
}

// awaitStored holds packets back until the changes behind them are on disk.
func (c *connection) awaitStored(items []outgoing) error {
	if slices.ContainsFunc(items, outgoing.needsSync) {
		return c.server.Broker.Sync()
	}
	return nil
}

func (o outgoing) needsSync() bool {
	if o.packet != nil {
		return o.packet.FixedHeader.Type != packets.Pingresp
	}
	d := o.flight.delivery
	return d.Message.QoS > 0 || d.Message.Retain || d.StoredID() != 0
}

// refuse sends a packet of the given kind with an error code. In MQTT 5 it includes why as the reason string.
func (c *connection) refuse(kind byte, id uint16, code packets.Code, why error) {
	c.send(&packets.Packet{
		FixedHeader: packets.FixedHeader{Type: kind}, PacketID: id, ReasonCode: code.Code,
		Properties: packets.Properties{ReasonString: why.Error()},
	})
}

func (c *connection) send(p *packets.Packet) {
	p.ProtocolVersion = c.version
	p.Mods.DisallowProblemInfo = c.noReasonStrings
	if c.maxPacketSize > 0 {
		// The codec omits a reason string that exceeds MaxSize, but does not count the packet's header.
		p.Mods.MaxSize = max(c.maxPacketSize, 10) - 9
	}
	if reason := &p.Properties.ReasonString; len(*reason) > maxReason {
		*reason = strings.ToValidUTF8((*reason)[:maxReason], "") + "..."
	}
	if p.FixedHeader.Type == packets.Disconnect {
		c.writer.End(outgoing{packet: p}) // nothing may follow it [MQTT-3.14.4-1]
		return
	}
	o := outgoing{packet: p}
	if len(p.ReasonCodes) <= maxReason {
		c.writer.Put(o)
		return
	}
	// A client that does not read must not pile up large answers.
	o.flushed = make(chan struct{})
	c.writer.Put(o)
	select {
	case <-o.flushed:
	case <-c.writer.Done():
	}
}

func (c *connection) encode(b []byte, o outgoing) []byte {
	if o.packet == nil {
		return c.appendPublish(b, o.flight)
	}
	buffer := bytes.NewBuffer(b)
	p := o.packet
	encode := map[byte]func(*bytes.Buffer) error{
		packets.Connack: p.ConnackEncode, packets.Puback: p.PubackEncode, packets.Pubrec: p.PubrecEncode,
		packets.Pubrel:  p.PubrelEncode,
		packets.Pubcomp: p.PubcompEncode, packets.Suback: p.SubackEncode, packets.Unsuback: p.UnsubackEncode,
		packets.Pingresp:   p.PingrespEncode,
		packets.Disconnect: p.DisconnectEncode,
	}[p.FixedHeader.Type]
	if err := encode(buffer); err != nil {
		panic("mqtt: cannot encode a packet: " + err.Error())
	}
	return buffer.Bytes()
}
