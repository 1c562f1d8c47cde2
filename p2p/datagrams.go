package p2p

import (
	"bytes"
	"errors"
	"io"
	"sync"

	"github.com/pion/webrtc/v4"

	"github.com/hyroute/hyroute/stubs"
)

const (
	datagramLabel = "hyroute-datagrams"
	// takesDatagrams is the attribute in the offer or answer of a runtime that reads the channel.
	takesDatagrams = "a=" + datagramLabel + "\r\n"
	maxDatagram    = 2 << 10
	// maxDatagramBuffer bounds what waits and is unacknowledged. Newer values make a longer queue useless.
	maxDatagramBuffer = 16 << 10
	// datagramLifetime, in ms, lets pion repeat a lost datagram once. With no retransmissions, pion gives each one up as
	// it sends it, and then answers every SACK with a FORWARD TSN, which draws another SACK.
	datagramLifetime = 1
)

// datagramChannel has a connection's unordered and unreliable data channels. Each side opens one for its own sending,
// because the opener chooses the reliability. They are not pre-negotiated,
// because pion makes such a channel reliable and ordered.
type datagramChannel struct {
	mu       sync.Mutex
	mayOpen  bool // the peer reads datagrams, and this side has no channel yet
	accepted bool // the peer has opened one
	channel  *webrtc.DataChannel
	raw      detached
}

// SendDatagrams sends messages that may be lost or reordered, and that the peer gets as stubs.Datagram. It reports
// false and sends none if their channel is missing, still opening or congested.
func (s *Stub) SendDatagrams(datagrams [][]byte) bool { return s.datagrams.send(s, datagrams) }

func (d *datagramChannel) allow() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mayOpen = true
}

func (d *datagramChannel) send(s *Stub, datagrams [][]byte) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mayOpen {
		d.mayOpen = false
		s.do(func() error {
			d.open(s)
			return nil
		})
	}
	if d.channel == nil || d.channel.BufferedAmount() > maxDatagramBuffer {
		return false
	}
	for _, datagram := range datagrams {
		if _, err := d.raw.WriteDataChannel(datagram, false); err != nil {
			return false
		}
	}
	return true
}

func (d *datagramChannel) open(s *Stub) {
	options := &webrtc.DataChannelInit{Ordered: new(false), MaxPacketLifeTime: new(uint16(datagramLifetime))}
	channel, err := s.connection.CreateDataChannel(datagramLabel, options)
	if err == nil { // otherwise the connection is closing
		channel.OnOpen(func() { d.read(s, channel, true) })
	}
}

// accept takes the first channel for datagrams that the peer opens, and closes any other.
func (d *datagramChannel) accept(s *Stub, channel *webrtc.DataChannel) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.accepted || channel.Label() != datagramLabel {
		_ = channel.Close()
		return
	}
	d.accepted = true
	channel.OnOpen(func() { d.read(s, channel, false) })
}

// read reports datagrams until the channel closes. It drops those that are too large.
func (d *datagramChannel) read(s *Stub, channel *webrtc.DataChannel, own bool) {
	raw, err := channel.Detach()
	if err != nil {
		return
	}
	defer raw.Close()
	if own {
		d.mu.Lock()
		d.channel = channel
		d.raw = raw
		d.mu.Unlock()
	}
	buffer := make([]byte, maxDatagram)
	for {
		n, _, err := raw.ReadDataChannel(buffer)
		if errors.Is(err, io.ErrShortBuffer) {
			n, err = discard(raw)
		}
		if err != nil {
			return
		}
		if s.live() && n <= maxDatagram {
			s.emit(stubs.Datagram{Peer: s.id.peer, Data: bytes.Clone(buffer[:n])})
		}
	}
}
