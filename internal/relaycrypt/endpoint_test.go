package relaycrypt

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// pair returns two runtimes that have confirmed each other's keys.
func pair(t testing.TB, m mode) (n *network, a, b *runtime) {
	n = newNetwork(t, m, m)
	a, b = n.runtimes[0], n.runtimes[1]
	if !a.exchange(b) || !b.exchange(a) || !a.exchange(b) {
		t.Fatal("a frame did not arrive encrypted")
	}
	a.notices, b.notices, a.lookups = nil, nil, 0
	return n, a, b
}

func TestAKnownPrekeyNeedsNoLookupAndTheIntroductionEnds(t *testing.T) {
	n := newNetwork(t, prefer, prefer)
	a, b := n.runtimes[0], n.runtimes[1]
	a.Learn(b.url, b.published)
	var overheads []int
	for _, p := range [][2]*runtime{{a, b}, {a, b}, {b, a}, {a, b}, {b, a}} {
		f := p[0].post(p[1])
		overheads = append(overheads, len(n.lastFrame())-len(f))
		n.settle()
	}
	if want := []int{192, 192, 192, 28, 28}; !slices.Equal(overheads, want) || a.lookups+b.lookups > 0 {
		t.Errorf("overheads %v, want %v; %d lookups", overheads, want, a.lookups+b.lookups)
	}
	a.expectNotices(frame.NoticeEncrypted)
}

func TestALearnedPrekeyIsVerifiedOnFirstUse(t *testing.T) {
	n := newNetwork(t, prefer, prefer)
	a, b := n.runtimes[0], n.runtimes[1]
	a.Learn(b.url, a.published) // signed, but by another runtime
	a.post(b)
	if a.lookups != 1 || a.peers.byURL[b.url].status != unknown {
		t.Errorf("a false prekey was used; %d lookups", a.lookups)
	}
	b.Learn(a.url, a.published)
	b.reconnect()
	if f, _ := b.Receive(a.url, testHead(1)); f != nil {
		t.Error("plaintext was accepted from a peer that has a prekey")
	}
}

func TestFramesWaitInOrderForOneLookup(t *testing.T) {
	n := newNetwork(t, require, prefer)
	a, b := n.runtimes[0], n.runtimes[1]
	sent := []string{a.post(b), a.post(b), a.post(b)}
	n.step()
	for i, p := range n.wire {
		if f, _ := b.Receive(a.url, p.frame); string(f) != sent[i] {
			t.Errorf("frame %d is %q", i, f)
		}
	}
	if len(n.wire) != 3 || a.lookups != 1 {
		t.Errorf("%d frames after %d lookups", len(n.wire), a.lookups)
	}
}

func TestARefusedLookupReturnsEachFrame(t *testing.T) {
	for code, reason := range map[uint64]byte{
		404: frame.NoticeNoRuntime, 403: frame.NoticeForbidden, 200: frame.NoticeNotEncrypted,
	} {
		n := newNetwork(t, prefer, prefer)
		a, b := n.runtimes[0], n.runtimes[1]
		a.post(b)
		a.post(b)
		a.Answered(b.url, code, a.published) // signed, but by another runtime
		if a.expectNotices(reason, reason); len(n.wire) > 0 {
			t.Errorf("%d: a frame left", code)
		}
	}
}

func TestASilentNodeIsAskedAgainAndHeldFramesAreBounded(t *testing.T) {
	n := newNetwork(t, prefer, prefer)
	a, b := n.runtimes[0], n.runtimes[1]
	for range 100 {
		a.Send(b.handle(), [][]byte{testHead(1), make([]byte, 60_000)})
		n.now = n.now.Add(lookupPause / 50)
	}
	if a.lookups != 2 || a.peers.heldBytes > maxHeldBytes {
		t.Errorf("%d lookups, %d bytes held", a.lookups, a.peers.heldBytes)
	}
	a.Answered(b.url, 200, b.published)
	if a.expectNotices(frame.NoticeEncrypted, frame.NoticeResend); a.peers.heldBytes != 0 {
		t.Errorf("%d bytes still held", a.peers.heldBytes)
	}
}

func TestAReceiverThatLostItsKeysCostsOneOffer(t *testing.T) {
	n, a, b := pair(t, require)
	b.restart(require)
	for range 10 {
		a.post(b)
	}
	n.settle()
	if a.expectNotices(frame.NoticeResend); !a.exchange(b) || b.offers != 1 || a.lookups != 0 {
		t.Errorf("%d offers, %d lookups", b.offers, a.lookups)
	}
	a.expectNotices(frame.NoticeEncrypted)
}

// Otherwise a restored copy of the process would repeat nonces.
func TestANewSocketGetsANewSendKey(t *testing.T) {
	n, a, b := pair(t, require)
	a.reconnect()
	if !a.exchange(b) {
		t.Fatal("a frame did not arrive encrypted")
	}
	if s, _ := readSealedFrame(n.lastFrame()); s.counter() != 1 || len(s.introduction) == 0 {
		t.Errorf("the first frame has the counter %d, and %d bytes of introduction", s.counter(), len(s.introduction))
	}
}

func TestPreferRefusesThePlaintextOfAPeerWithAPrekey(t *testing.T) {
	n, a, b := pair(t, prefer)
	for range 2 {
		if f, _ := a.Receive(b.url, append(testHead(1), "forged"...)); f != nil {
			t.Fatal("accepted")
		}
		n.settle()
	}
}

func TestRotationLosesNoFrameAndEndsOldKeys(t *testing.T) {
	n, a, b := pair(t, require)
	a.post(b)
	withheld := n.lastFrame()
	n.jobs = nil
	prekeys := map[string]bool{}
	for range 13 {
		if n.now = n.now.Add(prekeyLifetime / 4); !a.exchange(b) || !b.exchange(a) {
			t.Fatal("a frame was lost")
		}
		prekeys[b.published] = true
	}
	if len(prekeys) != 4 || b.offers+a.offers+a.lookups > 0 {
		t.Errorf("%d prekeys, %d offers, %d lookups", len(prekeys), b.offers+a.offers, a.lookups)
	}
	if f, _ := b.Receive(a.url, withheld); f != nil {
		t.Error("a key outlived its prekey")
	}
}

func TestKeysFromBeforeALongSleepAreDeletedAtOnce(t *testing.T) {
	n, a, b := pair(t, require)
	a.post(b)
	withheld := n.lastFrame()
	n.jobs, n.now = nil, n.now.Add(2*time.Hour)
	if f, _ := b.Receive(a.url, withheld); f != nil {
		t.Error("a key of two hours opened a frame")
	}
	if n.settle(); !a.exchange(b) {
		t.Error("the peers did not recover")
	}
}

func TestAnExhaustedKeyIsReplaced(t *testing.T) {
	_, a, b := pair(t, require)
	old := a.peers.byURL[b.url].key
	old.counter = maxCounter - 1
	last, next := a.exchange(b), a.exchange(b)
	if !last || !next || a.peers.byURL[b.url].key == old || old.counter != maxCounter {
		t.Errorf("a frame was lost, or the key was kept at counter %d", old.counter)
	}
}

func TestFullTablesStayBoundedAndAdmitNoReplay(t *testing.T) {
	n, a, b := pair(t, require)
	first := n.wire[0].frame
	for range 3 {
		for id := range uint32(maxReceiveKeys) {
			b.keys.current.keys[keyName{id: id}] = &receiveKey{}
		}
		if f, _ := b.Receive(a.url, first); f != nil || len(b.keys.current.keys) > 0 {
			t.Fatalf("replayed %q, with %d keys", f, len(b.keys.current.keys))
		}
	}
	for i := range maxPeers + 100 {
		b.Learn(address.MustParse(fmt.Sprint("runtime://example.org/r", i)), "")
	}
	if len(b.peers.byURL) > maxPeers {
		t.Errorf("%d peers", len(b.peers.byURL))
	}
	n.checkRecovery()
}

func TestAHandleOfAnEarlierSocketCarriesNothing(t *testing.T) {
	n, a, b := pair(t, prefer)
	a.Connect(a)
	n.wire = nil
	a.post(b)
	if f, _ := a.Receive(address.Address{}, testHead(1)); f != nil || len(n.wire) > 0 {
		t.Errorf("accepted %q, sent %d frames", f, len(n.wire))
	}
}

// loopback passes frames straight to a receiver.
type loopback struct {
	Output
	from address.Address
	to   *Endpoint
}

func (l *loopback) Forward(_ uint64, pieces [][]byte) error {
	if f, _ := l.to.Receive(l.from, pieces[0]); f == nil {
		return errNoKey
	}
	return nil
}

func TestAFrameAllocatesOnlyTheReceiversCopy(t *testing.T) {
	_, a, b := pair(t, require)
	a.out = &loopback{a, a.url, b.Endpoint}
	handle, pieces := b.handle(), [][]byte{testHead(1), make([]byte, 200)}
	if allocations := testing.AllocsPerRun(100, func() { a.Send(handle, pieces) }); allocations != 1 {
		t.Errorf("%v allocations", allocations)
	}
}

func BenchmarkSendAndReceive(b *testing.B) {
	for _, size := range []int{200, 16 << 10} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			_, from, to := pair(b, require)
			from.out = &loopback{from, from.url, to.Endpoint}
			from.config.Now, to.config.Now = time.Now, time.Now
			to.Rotate()
			from.Learn(to.url, to.published)
			pieces := [][]byte{testHead(1), make([]byte, size)}
			for b.SetBytes(int64(size)); b.Loop(); {
				if err := from.Send(2, pieces); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
