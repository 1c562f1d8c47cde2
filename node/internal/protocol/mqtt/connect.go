package mqtt

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/drops"
)

// handshake reads the CONNECT and answers it.
func (c *connection) handshake() error {
	in := c.input.Next()
	defer in.Charge.Release()
	p := in.Value.packet
	err := in.Err
	if p.FixedHeader.Type != packets.Connect {
		return cmp.Or(err, error(packets.ErrProtocolViolationRequireFirstConnect))
	}
	c.version = p.ProtocolVersion &^ bridgeFlag
	c.bridge = p.ProtocolVersion&bridgeFlag != 0
	if err == nil {
		err = c.connect(p)
	}
	if err != nil && err != errReconnect {
		if code, ok := connectCode(err, c.version); ok {
			c.refuse(packets.Connack, 0, code, err)
		}
	}
	return err
}

func (c *connection) connect(p *packets.Packet) (err error) {
	c.maxPacketSize = p.Properties.MaximumPacketSize
	c.receiveMaximum = cmp.Or(p.Properties.ReceiveMaximum, 65535)
	if err := c.authenticate(p); err != nil {
		return err
	}
	answer := &packets.Packet{FixedHeader: packets.FixedHeader{Type: packets.Connack}}
	c.name = sessionKey{c.login.User().ID(), strings.Clone(p.Connect.ClientIdentifier)}
	if c.name.client == "" {
		if c.version == 3 || c.version == 4 && !p.Connect.Clean {
			return packets.ErrClientIdentifierNotValid
		}
		c.name.client = rand.Text()
		answer.Properties.AssignedClientID = c.name.client
	}
	c.login.SetClientID(c.name.client)
	c.origin = c.name.origin()
	if err := c.readWill(p); err != nil {
		// Before MQTT 5, the client is not told the cause.
		c.server.Drops.Add(drops.Refused, fmt.Sprintf("MQTT will for %.200s: %.200v", p.Connect.WillTopic, err), 1)
		return fmt.Errorf("will message: %w", err)
	}
	c.noReasonStrings = p.Properties.RequestProblemInfoFlag && p.Properties.RequestProblemInfo == 0
	c.keepAlive = time.Duration(p.Connect.Keepalive) * time.Second
	c.source.Admit(c.login, c.keepAlive*3/2) // [MQTT-3.1.2-22]
	c.input.StallInterval = c.keepAlive / 2
	c.reader.version = c.version
	c.reader.limit = c.server.packetLimit()
	if answer.SessionPresent, err = c.server.attach(c, p); errors.Is(err, broker.ErrFull) {
		return err
	} else if err != nil {
		return fmt.Errorf("%w: %w", packets.ErrServerUnavailable, err)
	}
	if c.surplus.Keep != nil && !c.surplus.Keep() {
		return errReconnect
	}
	answer.Properties.ReceiveMaximum = maxReceived
	answer.Properties.TopicAliasMaximum = maxAliases
	answer.Properties.MaximumPacketSize = uint32(c.reader.limit)
	if kept := c.session.expiry; kept != p.Properties.SessionExpiryInterval && c.version == 5 {
		answer.Properties.SessionExpiryInterval = kept
		answer.Properties.SessionExpiryIntervalFlag = true
	}
	c.session.record.session(c.name, c.session.expiry, time.Time{})
	if c.session.expiry > 0 {
		c.server.notStored.IfMissing(c.session.record.journal, c.server.Logger,
			"an MQTT client has a persistent session")
	}
	c.send(answer)
	c.removeForbiddenFilters()
	c.session.resume(c)
	return nil
}

// origin returns the broker.Message.Origin of the client's messages. It is a hash because each queued message keeps it,
// and a client ID can be 64 KiB long.
func (k sessionKey) origin() string {
	sum := sha256.Sum256([]byte(k.user + "\x00" + k.client))
	return hex.EncodeToString(sum[:16])
}

func (c *connection) authenticate(p *packets.Packet) (err error) {
	if p.Properties.AuthenticationMethod != "" {
		return fmt.Errorf("%w: send the passcode or token as the password", packets.ErrBadAuthenticationMethod)
	}
	c.login, err = c.server.Auth.Login(auth.Credentials{
		Protocol: destinations.MQTT, Remote: c.remote, Name: string(p.Connect.Username),
		Password: string(p.Connect.Password), Device: strings.Clone(p.Connect.ClientIdentifier),
		Full: c.surplus.Cause,
	})
	return err
}

func (c *connection) readWill(p *packets.Packet) (err error) {
	if !p.Connect.WillFlag || c.isBridgeStatus(p.Connect.WillTopic) {
		return nil
	}
	_, err = c.publisher.resolve(p.Connect.WillTopic, c.login.User())
	if err != nil && (c.version == 5 || c.fatal(1, err)) {
		return err
	}
	c.will, err = newWill(c.server, c.login, c.name, p)
	return err
}

// reviewFilters disconnects a client that has lost the permission for a filter, since MQTT has no packet that cancels
// one subscription. It runs in another goroutine.
func (c *connection) reviewFilters() {
	c.session.filtersMu.Lock()
	defer c.session.filtersMu.Unlock()
	for filter, sub := range c.session.filters {
		if sub.guard.Check() != nil {
			c.source.Stop(fmt.Errorf("%w: the permission for %.100q was withdrawn", packets.ErrNotAuthorized, filter))
			return
		}
	}
}

// removeForbiddenFilters applies this login's permissions to a resumed session, and removes the subscriptions that they
// do not allow.
func (c *connection) removeForbiddenFilters() {
	s := c.session
	s.filtersMu.Lock()
	defer s.filtersMu.Unlock()
	c.login.OnChange(c.reviewFilters) // registered under the lock, so that reviewFilters sees this login's guards
	before := len(s.filters)
	for filter, sub := range s.filters {
		sub.admit(c)
		if sub.guard.Check() != nil || sub.to.Temporary && sub.shared != (broker.ID{}) {
			s.remove(filter)
		} else if sub.release == nil { // restored from the journal; stays uncounted if the user is over its limit
			sub.release, _ = c.login.Subscribe(0)
		}
	}
	for filter, sub := range s.bindings {
		s.queue.SetGuard(filter, sub.guard)
	}
	if removed := before - len(s.filters); removed > 0 && c.server.Logger != nil {
		c.server.Logger.Warn("removed MQTT subscriptions that the new login does not permit",
			"user", c.name.user, "client", c.name.client, "count", removed)
	}
}
