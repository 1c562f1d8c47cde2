package icecheck

import (
	"bytes"
	"context"
	"crypto/rand"
	"net"
	"net/netip"
	"time"

	"github.com/pion/stun/v4"
)

const (
	packetSize     = 1100 // nearly that of a full packet of a data channel
	resendInterval = 200 * time.Millisecond
)

// relay makes an allocation and sends data through it. It prefers a plain socket as the peer, because only that shows
// that the relayed ports are open.
func (a *attempt) relay(ctx context.Context, c *client) *Failure {
	if failure := a.allocate(ctx, c); failure != nil {
		return failure
	}
	relayed := addressOf(c.allocation.LocalAddr())
	a.result.Relayed = relayed.String()
	if isInternal(relayed.Addr()) && !isInternal(a.address.Addr()) {
		return privateRelay(relayed)
	}
	if c.udp == nil { // a network that needs TCP may pass no UDP
		return a.betweenAllocations(ctx, c, "Only a UDP URL tests whether the relayed ports are open.")
	}
	mapped, failure := a.bind(ctx, c)
	if failure != nil {
		return a.betweenAllocations(ctx, c, "The server answers no STUN request, so its relayed ports were not tested.")
	}
	const fromOutside = "To test whether its relayed ports are open, run this from another network."
	if mapped.Addr() == relayed.Addr() {
		return a.betweenAllocations(ctx, c, "This computer has the server's address. "+fromOutside)
	}
	err := a.permit(ctx, c, net.UDPAddrFromAddrPort(mapped))
	if codeOf(err) == stun.CodeForbidden {
		return a.betweenAllocations(ctx, c, "The server does not relay to this computer's address. "+fromOutside)
	}
	if err != nil {
		return a.explain(c, err)
	}
	peer, err := listenFor(relayed)
	if err != nil {
		return cannotConnect(err)
	}
	defer peer.Close()
	return a.roundTrip(ctx, peer, c.allocation, ThroughPort)
}

func isInternal(ip netip.Addr) bool { return ip.IsPrivate() || !ip.IsGlobalUnicast() }

func (a *attempt) allocate(ctx context.Context, c *client) *Failure {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	allocation, err := c.turn.AllocateWithContext(ctx)
	if err != nil {
		return a.explain(c, err)
	}
	c.allocation = allocation
	return nil
}

func (a *attempt) permit(ctx context.Context, c *client, peer net.Addr) error {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	return c.permit(ctx, peer)
}

// betweenAllocations sends the data from a second allocation, as when both clients need TURN. note says why.
func (a *attempt) betweenAllocations(ctx context.Context, first *client, note string) *Failure {
	second, failure := a.connect(ctx)
	if failure != nil {
		return failure
	}
	defer second.close()
	if failure := a.allocate(ctx, second); failure != nil {
		return failure
	}
	for c, other := range map[*client]*client{first: second, second: first} {
		if err := a.permit(ctx, c, other.allocation.LocalAddr()); err != nil {
			return a.explain(c, err)
		}
	}
	a.result.Note = note
	return a.roundTrip(ctx, second.allocation, first.allocation, BetweenAllocations)
}

// roundTrip sends a packet from peer to the allocation, and back to where it came from. It then times a second round,
// for which no permission has to be set up.
func (a *attempt) roundTrip(ctx context.Context, peer, allocation net.PacketConn, path string) *Failure {
	relayed := addressOf(allocation.LocalAddr())
	var start time.Time
	for range 2 {
		start = time.Now()
		peerAddress := a.pass(ctx, peer, allocation, allocation.LocalAddr())
		if peerAddress == nil {
			return noData(path, "to "+relayed.String())
		}
		source := a.pass(ctx, allocation, peer, peerAddress)
		if source == nil {
			return noData(path, "back from "+relayed.String())
		}
		if addressOf(source) != relayed {
			return wrongSource(relayed, addressOf(source))
		}
	}
	a.result.Path = path
	a.result.RTT = milliseconds(time.Since(start))
	return nil
}

// pass sends a packet to an address until receiver has it. It returns the source that receiver saw, or nil after the
// timeout.
func (a *attempt) pass(ctx context.Context, sender, receiver net.PacketConn, to net.Addr) net.Addr {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	packet := make([]byte, packetSize)
	rand.Read(packet) // never fails
	got := make([]byte, 2*packetSize)
	for ctx.Err() == nil {
		_, _ = sender.WriteTo(packet, to) // an error is a loss
		_ = receiver.SetReadDeadline(time.Now().Add(resendInterval))
		for {
			n, source, err := receiver.ReadFrom(got)
			if err != nil {
				break
			}
			if bytes.Equal(got[:n], packet) {
				return source
			}
		}
	}
	return nil
}
