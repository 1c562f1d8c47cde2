package streams

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
)

// A packetPort hands what its layer sends to a test. Its timers never fire.
type packetPort struct {
	layer.Port
	sent chan Packet
}

func (p packetPort) Now() time.Time                     { return time.Time{} }
func (p packetPort) After(time.Duration, func()) func() { return func() {} }
func (p packetPort) Send(m layer.Outgoing, _ func(error)) {
	packet, _ := Parse(slices.Concat(m.Body, m.Tail))
	p.sent <- packet
}

// example is the transfer in docs/internals/stream-protocol.md.
func example() (l *link, sent chan Packet, content []byte, hashes [2]Packet) {
	content, sent = make([]byte, 600_000), make(chan Packet, 16)
	for i := range content {
		content[i] = byte(i % 251)
	}
	for i, text := range []string{
		"31a1f9dea0169551092d05e8bf4a446228c8c3eb4c9b713c66adcb7fd53c89be",
		"e31bdc63577fe76f6441014aaaa2226d9ffce11b44d0d510cade132b79fd7d76",
	} {
		hashes[i] = Packet{Kind: KindHash, Offset: int64(i+1) * BlockSize}
		hashes[i].Body, _ = hex.DecodeString(text)
	}
	owner := New(packetPort{sent: sent}, func(err error) error { return err })
	offer := Offer{Name: "a.bin", Size: new(int64(len(content))), Resumable: true}
	return newLink(owner, key{}, "a", "b", offer), sent, content, hashes
}

func wantPackets(t *testing.T, sent chan Packet, packets ...Packet) {
	t.Helper()
	for _, want := range packets {
		if got := <-sent; got.Kind != want.Kind || got.Offset != want.Offset || !bytes.Equal(got.Body, want.Body) {
			t.Fatalf("sent %v, want %v", got, want)
		}
	}
}

func TestReceiverFollowsTheExample(t *testing.T) {
	link, sent, content, hashes := example()
	s := newIncoming(link, "alice")
	keys := make(chan string, 1)
	go func() {
		key, _ := s.Resumer.Key()
		keys <- key
		s.Resumer.Resume(bytes.NewReader(content), 550_000, new(Checksums))
		s.Read(nil)
	}()
	wantPackets(t, sent, Packet{Kind: KindCheck, Offset: 1})
	link.receive(hashes[0])
	wantPackets(t, sent, Packet{Kind: KindCheck, Offset: 524_288})
	link.receive(hashes[1])
	wantPackets(t, sent, Packet{Kind: KindSkip, Offset: 524_288}, Packet{Kind: KindCredit, Offset: 4_718_592})
	if key := <-keys; key != "81ede6357ea371acefd15a62314a8b22" {
		t.Errorf("the key is %s", key)
	}
}

func TestWrongResumePacketsFailTheStream(t *testing.T) {
	_, _, _, hashes := example()
	wantFailure := func(l *link, packets []Packet) {
		for _, p := range packets {
			l.receive(p)
		}
		if e, ok := errors.AsType[*layer.Error](context.Cause(l.ctx)); !ok || e.Reason != "protocol" {
			t.Errorf("%v gave %v", packets, e)
		}
	}
	for _, packets := range [][]Packet{hashes[:], hashes[1:], {{Kind: KindHash, Offset: BlockSize}}} {
		link, _, _, _ := example()
		newIncoming(link, "").Resumer.ask(1)
		wantFailure(link, packets)
	}
	for _, packets := range [][]Packet{
		{{Kind: KindCheck, Offset: 1}}, {{Kind: KindSkip, Offset: 1}}, {{Kind: KindSkip, Offset: -1}},
		{{Kind: KindCredit, Offset: 1}, {Kind: KindSkip}},
	} {
		link, _, _, _ := example()
		link.offer.Resumable = packets[0].Kind != KindCheck
		link.onPacket = (&outgoing{link: link}).receive
		wantFailure(link, packets)
	}
}

func TestResumeWindowFollowsThePath(t *testing.T) {
	const rate = 200 << 20
	windows := map[time.Duration]int64{time.Millisecond: FirstWindow, 100 * time.Millisecond: maxWindow}
	for roundTrip, want := range windows {
		w := resumeWindow{roundTrip: roundTrip, size: FirstWindow}
		for now := w.since; now.Second() < 1; now = now.Add(time.Millisecond) {
			w.update(now, int(min(rate, w.size*int64(time.Second/roundTrip))/1000))
		}
		if w.size != want {
			t.Errorf("the window for %v is %d, want %d", roundTrip, w.size, want)
		}
	}
}
