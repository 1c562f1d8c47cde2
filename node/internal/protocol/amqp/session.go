package amqp

import (
	"math"

	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

const (
	handleMax = 65535
	// sessionWindow is the window that every flow frame announces. Link credit and the memory budget impose the real
	// limits.
	sessionWindow = math.MaxInt32
	sessionCost   = 1024 // bytes charged to the memory budget
)

// A session is an AMQP session, which numbers the transfers of its links. The node uses the same channel and handle
// numbers as the client.
type session struct {
	connection *connection
	channel    uint16
	links      map[uint32]*link

	nextIncoming, nextOutgoing uint32 // transfer IDs
	window                     uint32 // transfers that the client still accepts
	transmitter                transmitter
	unsettled                  unsettled
}

func beginSession(c *connection, f *frame) error {
	var b codec.Begin
	switch err := codec.Decode(f.Body, &b); {
	case err != nil:
		return err
	case f.Channel > channelMax:
		return errorf(codec.FramingError, "channel %d exceeds the channel-max of %d", f.Channel, channelMax)
	case b.RemoteChannel.Set:
		return errorf(codec.IllegalState, "begin answers a session that the node did not start")
	}
	c.output.frame(f.Channel, &codec.Begin{
		RemoteChannel: codec.Some(uint32(f.Channel)), IncomingWindow: sessionWindow, OutgoingWindow: sessionWindow,
		HandleMax: codec.Some(handleMax),
	})
	if err := c.idleAccount.Reserve(sessionCost); err != nil {
		return sessionError{err}
	}
	s := &session{
		connection: c, channel: f.Channel, links: map[uint32]*link{},
		nextIncoming: b.NextOutgoingID, window: b.IncomingWindow,
	}
	s.transmitter.session = s
	s.transmitter.charge.Account = c.account
	s.unsettled = unsettled{session: s}
	c.sessions[s.channel] = s
	return nil
}

// failSession ends a channel's session with an error. Further frames on the channel are discarded until the client
// answers with its own end frame.
func failSession(c *connection, channel uint16, err error) {
	if s := c.sessions[channel]; s != nil {
		endSessions(map[uint16]*session{channel: s}, false)
	}
	if c.discarding == nil {
		c.discarding = map[uint16]bool{}
	}
	c.discarding[channel] = true
	c.output.frame(channel, &codec.End{Error: c.describe(err)})
}

// endSessions frees sessions with their links. An orderly end is one that the client asked for.
func endSessions(sessions map[uint16]*session, orderly bool) {
	for _, s := range sessions {
		for _, l := range s.links {
			if consumer, ok := l.role.(*consumerLink); ok {
				consumer.consumer.Suspend() // or it would receive the messages that the other links return
			}
		}
		s.unsettled.abandon(nil, orderly)
	}
	for _, s := range sessions {
		for _, l := range s.links {
			l.remove(orderly)
		}
		delete(s.connection.sessions, s.channel)
		s.connection.idleAccount.Release(sessionCost)
	}
}

func (s *session) send(body codec.Composite) { s.connection.output.frame(s.channel, body) }

// handle acts on a frame. An error other than a sessionError ends the connection.
func (s *session) handle(kind codec.Descriptor, f *frame) error {
	switch kind {
	case codec.TypeTransfer:
		return s.transfer(f)
	case codec.TypeDisposition:
		return s.unsettled.disposition(f)
	case codec.TypeFlow:
		return s.flow(f)
	case codec.TypeAttach:
		return attachLink(s, f)
	case codec.TypeDetach:
		return s.detach(f)
	case codec.TypeEnd:
		endSessions(map[uint16]*session{s.channel: s}, true)
		s.send(&codec.End{})
		return nil
	}
	return errorf(codec.IllegalState, "unexpected performative 0x%x on channel %d", uint64(kind), s.channel)
}

func (s *session) link(handle uint32) (*link, error) {
	if l := s.links[handle]; l != nil {
		return l, nil
	}
	return nil, sessionError{errorf(codec.UnattachedHandle, "handle %d is not attached", handle)}
}

func (s *session) transfer(f *frame) error {
	var t codec.Transfer
	if err := codec.DecodeTransfer(f.Body, &t); err != nil {
		return err
	}
	s.nextIncoming++
	l, err := s.link(t.Handle)
	if err != nil || l.role == nil { // the client may not have seen the node's detach yet
		return err
	}
	if producer, ok := l.role.(*producerLink); ok {
		err = producer.transfer(&t, f)
	} else {
		err = errorf(codec.IllegalState, "transfer on handle %d, where the client is the receiver", t.Handle)
	}
	if err != nil {
		l.fail(err)
	}
	return nil
}

func (s *session) detach(f *frame) error {
	var d codec.Detach
	if err := codec.Decode(f.Body, &d); err != nil {
		return err
	}
	l, err := s.link(d.Handle)
	if err == nil {
		l.detach(&d)
	}
	return err
}

func (s *session) flow(f *frame) error {
	var flow codec.Flow
	if err := codec.Decode(f.Body, &flow); err != nil {
		return err
	}
	s.window = remaining(flow.IncomingWindow, flow.NextIncomingID.N, s.nextOutgoing)
	s.transmitter.resume()
	if !flow.Handle.Set {
		if flow.Echo {
			s.sendFlow(codec.Flow{})
		}
		return nil
	}
	l, err := s.link(flow.Handle.N)
	if err == nil && l.role != nil {
		l.role.flow(flow)
	}
	return err
}

// remaining returns what is left of a window or link credit. The client granted allowance when its count of transfers
// or deliveries was seen, and the node's count is sent. The counters wrap around.
func remaining(allowance, seen, sent uint32) uint32 {
	inFlight := uint32(max(int32(sent-seen), 0))
	return allowance - min(allowance, inFlight)
}

func (s *session) sendFlow(f codec.Flow) {
	f.NextIncomingID = codec.Some(s.nextIncoming)
	f.NextOutgoingID = s.nextOutgoing
	f.IncomingWindow = sessionWindow
	f.OutgoingWindow = sessionWindow
	s.send(&f)
}
