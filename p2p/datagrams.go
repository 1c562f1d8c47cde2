package p2p

import (
	"bytes"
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
)

// datagramChannel is a connection's second data channel, which is unordered and never retransmits. The first side that
// needs it opens it. It is not pre-negotiated, because pion makes such a channel reliable and ordered.
type datagramChannel struct {
	mu       sync.Mutex
	mayOpen  bool // the peer reads datagrams, and no channel exists yet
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
	options := &webrtc.DataChannelInit{Ordered: new(false), MaxRetransmits: new(uint16(0))}
	channel, err := s.connection.CreateDataChannel(datagramLabel, options)
	if err == nil { // otherwise the connection is closing
		channel.OnOpen(func() { d.read(s, channel) })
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
	d.mayOpen = false
	channel.OnOpen(func() { d.read(s, channel) })
}

// read reports datagrams until the channel closes, or brings one that is too large.
func (d *datagramChannel) read(s *Stub, channel *webrtc.DataChannel) {
	raw, err := channel.Detach()
	if err != nil {
		return
	}
	defer raw.Close()
	d.mu.Lock()
	d.channel = channel
	d.raw = raw
	d.mu.Unlock()
	buffer := make([]byte, maxDatagram)
	for {
		n, _, err := raw.ReadDataChannel(buffer)
		if err != nil {
			return
		}
		if s.live() {
			s.emit(stubs.Datagram{Peer: s.id.peer, Data: bytes.Clone(buffer[:n])})
		}
	}
}
