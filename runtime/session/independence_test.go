package session

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/internal/random"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

var stalled, healthy = address.MustParse("hyperty://d/stalled"), address.MustParse("hyperty://d/healthy")

// offer posts a message at side 0 and returns why it was refused.
func (p *pair) offer(m Message) string {
	m.From = address.MustParse("hyperty://d/x")
	if m.Deadline == 0 {
		m.Deadline = p.now + 3600_000
	}
	p.sides[0].Advance(p.now)
	defer p.run(0)
	return p.sides[0].Post(p.urls[1], Key{Set: Relay | Direct}, relayStub, m)
}

func (p *pair) expect(msg uint64, outcome Outcome, maybe bool) {
	p.t.Helper()
	if got := p.settled[0][msg]; got.Outcome != outcome || got.Maybe != maybe {
		p.t.Fatalf("message %d: %+v, want outcome %d, maybe %v", msg, got, outcome, maybe)
	}
}

func (p *pair) save(i int) []byte {
	c := snapshot.Writer()
	p.sides[i].Snapshot(c)
	return c.Bytes()
}

// restart replaces a side by a new run, which starts from saved if that is not nil.
func (p *pair) restart(i int, saved []byte) {
	const wall = 1_700_000_000_000
	s := New(p.urls[i], wall, random.New(p.now), DefaultNumbers())
	if saved != nil {
		c := snapshot.Reader(saved)
		if s.Snapshot(c); c.Err() != nil {
			p.t.Fatal(c.Err())
		}
	}
	s.Advance(p.now)
	s.Restored(wall+p.now, func(stub uint64) uint64 { return stub })
	s.RelayOpened(relayStub)
	s.HandleNamed(relayStub, 5, p.urls[1-i])
	p.sides[i], p.got[i] = s, nil
	p.run(i)
}

// stalledPair has delivered message 1. Its side 1 takes nothing that goes to the stalled address.
func stalledPair(t *testing.T) *pair {
	p := newPair(t)
	p.arrive = func(s *Table, a *Arrived) {
		if a.To != stalled {
			s.Taken(a.Receipt)
		}
	}
	p.offer(Message{Msg: 1, To: healthy, Size: 10})
	p.until(p.now + 1000)
	return p
}

// flood fills the window and the queue of the stalled address.
func (p *pair) flood() {
	for msg := uint64(1000); p.offer(Message{Msg: msg, To: stalled, Size: 50_000}) == ""; msg++ {
		p.until(p.now + 100)
	}
}

func TestStalledListenerHoldsUpNoOtherAddress(t *testing.T) {
	p := stalledPair(t)
	p.flood()
	if held := len(p.got[1]) * 50_000; held > DefaultNumbers().Window+100_000 {
		t.Errorf("the stalled listener was sent %d bytes", held)
	}
	p.offer(Message{Msg: 2, To: healthy, Size: 16 << 20})
	p.offer(Message{Msg: 3, To: healthy, Size: 10})
	p.until(p.now + 10_000)
	p.expect(2, Delivered, false)
	p.expect(3, Delivered, false)
	p.expect(1000, 0, false)
}

func TestResponsePassesAStalledListener(t *testing.T) {
	p := stalledPair(t)
	p.flood()
	p.arrive = nil
	p.offer(Message{Msg: 2, To: stalled, Size: 10, Response: true})
	p.until(p.now + 300)
	p.expect(2, Delivered, false)
}

func TestResponseStaysBehindABurst(t *testing.T) {
	p := stalledPair(t)
	for msg := range uint64(3) {
		p.offer(Message{Msg: 10 + msg, To: healthy, Size: 1_200_000})
	}
	p.offer(Message{Msg: 2, To: healthy, Size: 10, Response: true})
	var chunks []uint64
	p.arrive = func(s *Table, a *Arrived) {
		chunks = append(chunks, a.Last-a.First+1)
		s.Taken(a.Receipt)
	}
	p.until(p.now + 10_000)
	if len(chunks) != 4 || slices.Index(chunks, 1) != 3 {
		t.Errorf("chunks of the messages as they arrived: %v", chunks)
	}
}

func TestTrafficBehindAStalledMessageLeavesNoState(t *testing.T) {
	p := stalledPair(t)
	p.offer(Message{Msg: 2, To: stalled, Size: 10})
	const count = 40_000
	for n := range uint64(count) {
		// More addresses than the flow table holds, so that definitions pile up too.
		to := address.MustParse(healthy.String() + string([]byte{'a' + byte(n%10), 'a' + byte(n/10%10)}))
		p.offer(Message{Msg: 10 + n, To: to, Size: 10})
		p.until(p.now + 10)
	}
	p.until(p.now + 1000)
	p.expect(9+count, Delivered, false)
	if sender, receiver := len(p.save(0)), len(p.save(1)); sender > 600_000 || receiver > 20_000 {
		t.Errorf("states of %d and %d bytes", sender, receiver)
	}
	p.arrive = nil
	p.restart(1, p.save(1))
	p.until(p.now + 10_000)
	p.expect(2, Delivered, false)
	if len(p.got[1]) != 1 {
		t.Errorf("the restarted receiver got %d messages, want only the one it had not taken", len(p.got[1]))
	}
}

func TestCloseSendsSelectiveAcknowledgements(t *testing.T) {
	p := stalledPair(t)
	p.arrive = func(s *Table, a *Arrived) {
		if a.To == healthy {
			s.Taken(a.Receipt)
			s.Close()
		}
	}
	p.offer(Message{Msg: 2, To: stalled, Size: 10})
	p.until(p.now + 200)
	p.offer(Message{Msg: 3, To: healthy, Size: 10})
	p.until(p.now + 200)
	p.expect(3, Delivered, false)
}

func TestDeadlineIsExactWhileTheListenerHasTheMessage(t *testing.T) {
	p := stalledPair(t)
	p.offer(Message{Msg: 2, To: stalled, Size: 10, Deadline: p.now + 4000})
	p.until(p.now + 3999)
	p.expect(2, 0, false)
	p.until(p.now + 2)
	p.expect(2, Expired, true)
}

func TestLargeMessageLeavesRoomForSmallOnes(t *testing.T) {
	p := newPair(t)
	p.sides[0].RelayGone(relayStub)
	var got []string
	for i, size := range []int{2, 5_000_000, 2, 1_000_000, 5_000_000} {
		got = append(got, p.offer(Message{Msg: uint64(i + 1), To: healthy, Size: size}))
	}
	if !slices.Equal(got, []string{"", "", "", "", "too-many"}) {
		t.Errorf("refusals: %q", got)
	}
}

func TestMessageThatThePreviousRunCannotHaveSeen(t *testing.T) {
	send := func(p *pair) { p.offer(Message{Msg: 2, To: healthy, Size: 10}) }
	leave := func(p *pair) { p.sides[0].Notice(relayStub, 1, frame.NoticeNoRuntime) }
	for name, before := range map[string]func(*pair){
		"the node said that the peer left": func(p *pair) { leave(p); send(p) },
		"the own socket was down":          func(p *pair) { p.restart(0, p.save(0)); send(p) },
		"the session was idle":             func(p *pair) { p.until(p.now + probeAfterIdle); send(p) },
		"it waited in a store":             func(p *pair) { leave(p); send(p); p.restart(0, p.save(0)) },
		"the node returned it": func(p *pair) {
			send(p)
			p.sides[0].Returned(relayStub, 1, frame.NoticeNoRuntime, p.mail[0].head)
			leave(p)
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := stalledPair(t)
			before(p)
			p.mail, p.dead[relayStub] = nil, true
			p.until(p.now + 5000)
			p.dead[relayStub] = false
			p.restart(1, nil)
			p.until(p.now + 5000)
			p.expect(2, Delivered, false)
		})
	}
}

func TestReturnedMessagesFollowAMovedAddress(t *testing.T) {
	for _, p := range []*pair{newPair(t), stalledPair(t)} {
		p.offer(Message{Msg: 2, To: healthy, Size: 10})
		p.offer(Message{Msg: 3, To: healthy, Size: 10})
		for _, l := range p.mail {
			p.sides[0].Returned(relayStub, 1, frame.NoticeNoRuntime, l.head[:min(24, len(l.head))])
			p.sides[0].Notice(relayStub, 1, frame.NoticeNoRuntime)
		}
		p.run(0)
		p.sides[0].Moved(p.urls[1], healthy)
		p.run(0)
		p.expect(2, Unsent, false)
		p.expect(3, Unsent, false)
	}
}

// The peer takes some of a stream's first messages and leaves, and the node returns the others. All of them left in
// long frames, except those that were sent after the sender had read the peer's acknowledgement.
func TestReturnedOpeningFramesFollowAMovedAddress(t *testing.T) {
	for seed := range uint64(200) {
		dice := rand.New(rand.NewPCG(seed, 0))
		acknowledged := 1 + uint64(dice.IntN(3))
		unacknowledged := acknowledged + uint64(dice.IntN(2))
		long := unacknowledged + 1 + uint64(dice.IntN(3))
		last := long + uint64(dice.IntN(3))

		p := newPair(t)
		var returned []letter
		for msg := uint64(1); msg <= last; msg++ {
			p.offer(Message{Msg: msg, To: healthy, Size: 10})
			if msg > unacknowledged {
				returned = append(returned, p.mail[len(p.mail)-1])
			}
			if msg > acknowledged {
				p.mail = p.mail[:len(p.mail)-1]
			}
			if msg == long {
				p.until(p.now + 200)
			}
		}
		if dice.IntN(2) == 0 { // in a cluster, the sender's own node returns the later frames sooner
			short := long - unacknowledged
			returned = slices.Concat(returned[short:], returned[:short])
		}
		for _, l := range returned {
			p.returnAsAbsent(l)
		}
		p.run(0)
		p.sides[0].Moved(p.urls[1], healthy)
		p.run(0)

		for msg := uint64(1); msg <= last; msg++ {
			switch {
			case msg <= acknowledged:
				p.expect(msg, Delivered, false)
			case unacknowledged == acknowledged || msg > long:
				p.expect(msg, Unsent, false)
			default: // the quotes do not show which of the long frames the peer got
				p.expect(msg, ExpiredNoRuntime, true)
			}
		}
	}
}

// returnAsAbsent is the node's answer to a frame of side 0 whose receiver has left.
func (p *pair) returnAsAbsent(l letter) {
	p.sides[0].Returned(relayStub, 1, frame.NoticeNoRuntime, l.head[:min(frame.NoticeHead, len(l.head))])
	p.sides[0].Notice(relayStub, 1, frame.NoticeNoRuntime)
}

func TestAReturnedOpeningFrameGoesToTheNextRunUnlessItWasSentTwice(t *testing.T) {
	for _, twice := range []bool{false, true} {
		p := newPair(t)
		p.offer(Message{Msg: 1, To: healthy, Size: 10})
		p.offer(Message{Msg: 2, To: healthy, Size: 10})
		second := p.mail[1]
		p.mail = p.mail[:1]
		p.until(p.now + 200)
		p.dead[relayStub] = true
		if twice {
			p.sides[0].Notice(relayStub, 1, frame.NoticeResend)
			p.run(0)
		}
		p.returnAsAbsent(second)
		p.run(0)
		p.dead[relayStub] = false
		p.restart(1, nil)
		p.until(p.now + 5000)
		if twice {
			p.expect(2, Reset, true)
		} else {
			p.expect(2, Delivered, false)
		}
	}
}

func TestNoTwoStreamsShareAnIncarnation(t *testing.T) {
	v := &newPair(t).sides[0].env
	const ahead = 1 << 62 // an incarnation from before the clock went back
	used := map[uint64]bool{}
	for range 1000 {
		inc := v.newRun()
		for _, next := range []uint64{v.nextIncarnation(inc|resetMask, 0), v.nextIncarnation(1<<resetBits, ahead)} {
			if used[next] {
				t.Fatalf("incarnation %x is used twice", next)
			}
			used[next] = true
		}
	}
}

// A hello names the incarnation that its receiver must get above. No value may make the table's later ones wrap.
func TestAPeerCannotUseUpTheIncarnations(t *testing.T) {
	for _, claimed := range []uint64{math.MaxUint64, math.MaxUint64 - 1<<24, 1 << 63} {
		p := newPair(t)
		p.offer(Message{Msg: 1, To: healthy, Size: 10})
		hello := frame.Hello{Src: 1 << 12, Dst: claimed, Set: uint8(Relay | Direct), Window: 1 << 20, Largest: 1 << 20, Features: frame.Features}
		head, err := (&frame.Header{Long: true, Hello: hello}).Append(nil)
		if err != nil {
			t.Fatal(err)
		}
		v := &p.sides[0].env
		before := v.runID
		p.sides[0].FrameReceived(relayStub, 5, 1, head, 0)
		p.run(0)
		if v.runID == before {
			t.Fatal("the hello caused no reset")
		}
		last := before << resetBits
		for range 5000 {
			inc := v.newRun()
			if inc <= last {
				t.Fatalf("after a hello with %x, incarnation %x follows %x", claimed, inc, last)
			}
			last = inc
		}
	}
}

// Even if its first chunks were not returned, a message cannot be delivered without its last.
func TestAPartlySentMessageFollowsAMovedAddress(t *testing.T) {
	for _, p := range []*pair{newPair(t), stalledPair(t)} {
		p.offer(Message{Msg: 2, To: healthy, Size: 5_000_000})
		p.offer(Message{Msg: 3, To: healthy, Size: 10})
		if len(p.mail) == 0 {
			t.Fatal("nothing was sent")
		}
		p.sides[0].Notice(relayStub, 1, frame.NoticeNoRuntime)
		p.run(0)
		p.sides[0].Moved(p.urls[1], healthy)
		p.run(0)
		p.expect(2, Unsent, false)
		p.expect(3, Unsent, false)
	}
}

// A NOTICE quotes too little of a retransmission to show which chunks came back.
func TestMessageSentAgainBeforeItWasReturnedIsInDoubt(t *testing.T) {
	p := stalledPair(t)
	p.offer(Message{Msg: 2, To: healthy, Size: 10})
	head := p.mail[0].head
	p.mail = nil
	p.dead[relayStub] = true
	p.sides[0].Notice(relayStub, 1, frame.NoticeFull) // makes it send the message again
	p.until(p.now + 1100)
	p.sides[0].Returned(relayStub, 1, frame.NoticeNoRuntime, head)
	p.sides[0].Notice(relayStub, 1, frame.NoticeNoRuntime)
	p.run(0)
	p.sides[0].Moved(p.urls[1], healthy)
	p.run(0)
	p.expect(2, ExpiredNoRuntime, true)
}

func TestMessageThatThePreviousRunHadIsInDoubt(t *testing.T) {
	p := stalledPair(t)
	p.offer(Message{Msg: 2, To: stalled, Size: 10})
	p.until(p.now + 50)
	p.sides[0].Notice(relayStub, 1, frame.NoticeNoRuntime)
	p.restart(1, nil)
	p.until(p.now + 10_000)
	p.expect(2, Reset, true)
}

func TestAbsentPeersHoldLimitedPartialMessages(t *testing.T) {
	for _, heldByOthers := range []int{0, 16 << 20} {
		p := stalledPair(t)
		receiver := p.sides[1]
		other := receiver.peers.findOrAdd(address.MustParse("runtime://d/other"))
		other.gone = true
		receiver.admission.session(other, Key{Set: Relay}).in.open.size = heldByOthers
		p.offer(Message{Msg: 2, To: healthy, Size: 5_000_000})
		p.until(p.now + 150)
		p.mail = nil
		receiver.Notice(relayStub, 1, frame.NoticeNoRuntime)
		p.run(1)
		if kept := receiver.peers.byURL[p.urls[0]].partialBytes(); (kept > 0) != (heldByOthers == 0) {
			t.Errorf("kept %d bytes beside %d of other peers", kept, heldByOthers)
		}
		p.until(p.now + 20_000)
		p.expect(2, Delivered, false)
	}
}

func TestDroppingAPartialMessageLeavesNoPlaceInAScheduler(t *testing.T) {
	p := stalledPair(t)
	p.offer(Message{Msg: 2, To: healthy, Size: 5_000_000})
	p.post(1, 3, 5_000_000)
	p.until(p.now + 150)
	peer := p.sides[1].peers.byURL[p.urls[0]]
	waiting := &peer.relays[0].path.waiting
	if peer.partialBytes() == 0 || waiting.backlogs != 1 {
		t.Fatalf("%d bytes have arrived, and %d sessions wait", peer.partialBytes(), waiting.backlogs)
	}
	peer.sessions[0].dropPartial(&p.sides[1].env)
	p.run(1)
	p.until(p.now + 20_000)
	p.expect(2, Delivered, false)
	if waiting.backlogs != 0 {
		t.Errorf("%d sessions still have a place", waiting.backlogs)
	}
}

func TestStoredMessageSurvivesAWeek(t *testing.T) {
	const week = 7 * 24 * 3600_000
	for _, size := range []int{10, 5_000_000} {
		p := stalledPair(t)
		p.offer(Message{Msg: 2, To: healthy, Size: size, Deadline: p.now + 2*week})
		p.until(p.now + 50)
		saved := p.save(0)
		p.mail, p.now = nil, p.now+week
		p.sides[1].Advance(p.now)
		p.run(1)
		p.mail = nil
		p.restart(0, saved)
		p.until(p.now + 10_000)
		p.expect(2, Delivered, false)
		if len(p.got[1]) != 2 || len(p.events[0])+len(p.events[1]) > 0 {
			t.Errorf("%d bytes: %d deliveries, events %v", size, len(p.got[1]), p.events)
		}
	}
}
