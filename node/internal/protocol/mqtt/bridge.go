package mqtt

import "github.com/mochi-mqtt/server/v2/packets"

// This file supports Mosquitto bridges that run with default settings.

// bridgeWindow is the number of incomplete QoS 2 messages that Mosquitto accepts. Mosquitto discards further messages,
// and before MQTT 5 it can neither announce the limit nor report the loss.
const bridgeWindow = 20

// isBridgeStatus reports whether topic is the one where a bridge publishes its connection state, in its will and after
// each connect. $SYS is reserved, but a refusal would lock the bridge out, so the node discards these messages.
func (c *connection) isBridgeStatus(topic string) bool {
	const prefix, suffix = "$SYS/broker/connection/", "/state"
	return len(topic) == len(prefix)+len(c.name.client)+len(suffix) && topic == prefix+c.name.client+suffix
}

// wantsLastingSession reports whether a client asks for a persistent session without giving an expiry interval. In MQTT
// 5 a missing interval means that the session ends with the connection, but bridges omit it too. An MQTT 5 bridge can
// be recognized only by its will topic.
func (c *connection) wantsLastingSession(p *packets.Packet) bool {
	return !p.Connect.Clean &&
		(c.version < 5 || !p.Properties.SessionExpiryIntervalFlag && c.isBridgeStatus(p.Connect.WillTopic))
}

// narrowForBridge lowers the limit of in-flight messages to bridgeWindow once a bridge is sent a QoS 2 message. The
// caller holds s.mu.
func (s *session) narrowForBridge(f *flight) {
	if c := s.connection; c.bridge && f.qos == 2 && c.receiveMaximum > bridgeWindow {
		s.quota -= int(c.receiveMaximum) - bridgeWindow
		c.receiveMaximum = bridgeWindow
	}
}
