package session

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/internal/random"
)

// checkRate fails if more than the rate went in any stretch of time, beyond the burst and one frame.
func checkRate(t *testing.T, frames []relayedFrame, perSecond uint64) {
	t.Helper()
	perMs, excess, last := float64(perSecond)/1000, 0.0, uint64(0)
	for _, f := range frames {
		if excess = max(0, excess-perMs*float64(f.at-last)); excess > perMs*grantBurst {
			t.Fatalf("%.0f bytes beyond %d a second at %d ms", excess, perSecond, f.at)
		}
		excess, last = excess+float64(f.size), f.at
	}
}

func TestLanesShareTheGrant(t *testing.T) {
	for seed := range tier.EachSeed(8) {
		r := rand.New(rand.NewPCG(seed, 28))
		rtt := uint64(between(r, 10, 150))
		p := paths{direct: transport{rtt, between(r, 400, 1000), 0}, relay: transport{rtt, 30_000, 0}}
		p.grant = uint64(between(r, 3e6, 10e6))
		x, lanes := newTransfer(p), []string{"a", "b", "c", "d"}[:1+seed%4]
		took := x.send(48<<20/len(lanes), lanes...)
		x.checkAllArrived(t)
		checkRate(t, x.relayed, p.grant)
		if least := 48 << 20 * 1000 / p.grant; 8*took > 10*least {
			t.Errorf("%+v: %d ms, where the grant allows %d", p, took, least)
		}
	}
}

// TestPeersShareTheGrant sends to three peers behind one relay, each with a channel of 300 bytes a ms.
func TestPeersShareTheGrant(t *testing.T) {
	const rate, peers, delay = 6e6, 3, 30
	m, self := newTimed(), address.MustParse("runtime://d/sender")
	var urls []address.Address
	var tables []*Table // the sender is the last
	for i := range peers {
		urls = append(urls, address.MustParse(fmt.Sprint("runtime://d/p", i)))
	}
	for i, url := range append(urls, self) {
		tables = append(tables, New(url, m.wall(), random.New(uint64(i)), DefaultNumbers()))
		tables[i].RelayOpened(modelRelay)
	}
	sender, channels, arrived := tables[peers], [peers]wire{}, [peers]int{}
	var relayed []relayedFrame
	var step func(i int, tell func(*Table))
	transmit := func(from int, a *Transmit) {
		to, handle, size, head, wait := peers, uint64(from+1), a.Pad, slices.Clone(a.Head), uint64(delay)
		for _, part := range a.Parts {
			size += part.Length
		}
		switch {
		case from < peers:
		case a.Stub == modelRelay:
			to, handle = slices.Index(urls, sender.relays.all[0].named[a.Handle]), 1
			if size > 0 {
				relayed = append(relayed, relayedFrame{m.now, size})
			}
		default:
			to = int(a.Stub - modelChannel)
			wait += uint64(channels[to].pass(0, float64(m.now), size)) - m.now
		}
		stub := a.Stub
		if stub != modelRelay {
			handle = 0
		}
		m.after(wait, func() { step(to, func(t *Table) { t.FrameReceived(stub, handle, 1, head, size) }) })
	}
	step = func(i int, tell func(*Table)) {
		tables[i].Advance(m.now)
		tell(tables[i])
		tables[i].Flush()
		for _, a := range tables[i].Actions() {
			switch a := a.(type) {
			case *Transmit:
				transmit(i, a)
			case *Arrived:
				arrived[i] += filePiece
				tables[i].Taken(a.Receipt)
			}
		}
	}
	sender.RelayGranted(modelRelay, rate)
	for i, url := range urls {
		channels[i].rate = 300
		sender.HandleNamed(modelRelay, uint64(i+1), url)
		sender.ChannelOpened(url, modelRelay, uint64(modelChannel+i))
		sender.peers.byURL[url].relays[0].encrypted = true
		tables[i].HandleNamed(modelRelay, 1, self)
		tables[i].ChannelOpened(self, modelRelay, uint64(modelChannel+i))
	}
	for msg := uint64(1); m.now < 12_000; m.runUntil(m.now + 2) {
		for i := range tables {
			step(i, func(*Table) {})
		}
		for i := 0; i < peers && m.now > 2000; i, msg = i+1, msg+1 {
			sender.Post(urls[i], Key{Set: Relay | Direct}, modelRelay,
				Message{Msg: msg, From: self, To: urls[i], Size: filePiece, Deadline: 1e6})
		}
	}
	checkRate(t, relayed, rate)
	if slices.Min(arrived[:]) < 0.8*10*rate/peers {
		t.Errorf("in 10 s the peers got %v bytes", arrived)
	}
}
