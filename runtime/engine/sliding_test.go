package engine

import (
	"slices"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
)

const (
	slidingLength = 5000
	linkRate      = 32 // bytes per ms
	largeMessage  = 20_000 * linkRate
)

// A slowPair is two engines whose relay moves linkRate bytes per ms in each direction.
type slowPair struct {
	t        *testing.T
	now      Instant
	ends     [2]*Engine
	names    [2]address.Address
	inbound  [2]map[Instant][]Event
	busy     [2]Instant // until when the link to each end is busy
	frames   uint64
	cut      bool
	stalled  address.Address    // its listener takes nothing
	outcomes map[uint64]string  // of the messages of both ends: the reason, "delivered" or "no-answer"
	times    map[uint64]Instant // of those outcomes
}

func newSlowPair(t *testing.T) *slowPair {
	p := &slowPair{t: t, outcomes: map[uint64]string{}, times: map[uint64]Instant{}}
	urls := [2]address.Address{address.MustParse("runtime://d/a"), address.MustParse("runtime://d/b")}
	for i, url := range urls {
		p.ends[i] = assemble(Config{Runtime: url, Wall: 1_700_000_000_000, Seed: uint64(i + 1), Quiet: true})
		p.ends[i].nodes.open("d")
		p.names[i] = url.Join("x")
		p.inbound[i] = map[Instant][]Event{}
		p.tell(i, &StubChanged{Stub: 1, Status: StatusLive}, &HandleNamed{Stub: 1, Handle: 1, Runtime: urls[1-i]},
			&EndpointRegistered{Address: p.names[i]}, &EndpointRegistered{Address: url.Join("y")})
	}
	return p
}

func (p *slowPair) tell(end int, events ...Event) {
	p.inbound[end][p.now+1] = append(p.inbound[end][p.now+1], events...)
}

// post sends a message with a sliding deadline to the other end.
func (p *slowPair) post(end int, msg uint64, size int) *MessagePosted {
	m := &MessagePosted{
		Msg: msg, From: p.names[end], To: p.names[1-end], Size: size, Deadline: slidingLength, Sliding: true,
	}
	p.tell(end, m)
	return m
}

// run advances the clock. Each second, both engines continue from their snapshots.
func (p *slowPair) run(ms Instant) {
	for end := p.now + ms; p.now < end; {
		p.now++
		for i := range p.ends {
			for _, effect := range p.ends[i].Step(p.now, p.inbound[i][p.now]...) {
				p.perform(i, effect)
			}
			if p.now%1000 != 0 {
				continue
			}
			restored, err := Restore(p.ends[i].Snapshot())
			if err != nil {
				p.t.Fatal(err)
			}
			p.ends[i] = restored
		}
	}
}

func (p *slowPair) perform(end int, effect Effect) {
	switch x := effect.(type) {
	case *Transmit:
		size := x.Pad
		for _, part := range x.Parts {
			size += part.Length
		}
		to := 1 - end
		p.busy[to] = max(p.busy[to], p.now) + Instant((len(x.Head)+size)/linkRate)
		p.frames++
		frame := &FrameReceived{Stub: 1, Handle: 1, Frame: p.frames, Head: slices.Clone(x.Head), Size: size}
		if at := p.busy[to] + 50; !p.cut {
			p.inbound[to][at] = append(p.inbound[to][at], frame)
		}
	case *Deliver:
		if x.To != p.stalled {
			p.tell(end, &DeliveryTaken{Delivery: x.Delivery})
		}
	case *Settle:
		p.outcomes[x.Msg] = x.Outcome
		if x.Reason != "" {
			p.outcomes[x.Msg] = x.Reason
		}
		p.times[x.Msg] = p.now
	case *GiveUpAnswer:
		p.outcomes[x.Msg] = "no-answer"
		p.times[x.Msg] = p.now
	}
}

func (p *slowPair) expect(msg uint64, outcome string, earliest, latest Instant) {
	p.t.Helper()
	if at := p.times[msg]; p.outcomes[msg] != outcome || at < earliest || at > latest {
		p.t.Errorf("message %d: %q at %d, want %q from %d to %d", msg, p.outcomes[msg], at, outcome, earliest, latest)
	}
}

// chat sends a small message every 100 ms.
func (p *slowPair) chat(end int, ms Instant) {
	for stop := p.now + ms; p.now < stop; p.run(100) {
		p.post(end, 1000+uint64(p.now), 100)
	}
}

func TestOnlySlidingDeadlinesOutlastASlowLink(t *testing.T) {
	p := newSlowPair(t)
	p.post(0, 1, largeMessage)
	p.post(0, 2, 10)
	p.post(0, 3, 10).Sliding = false
	p.run(40_000)
	p.expect(1, "delivered", 20_000, 40_000)
	p.expect(2, "delivered", 20_000, 40_000)
	p.expect(3, "expired", slidingLength+1, slidingLength+1)
}

func TestSlidingDeadlinePassesWhenProgressStops(t *testing.T) {
	p := newSlowPair(t)
	p.post(0, 1, largeMessage)
	p.run(8000)
	p.cut = true
	p.run(10_000)
	p.expect(1, "expired", 7000+slidingLength, 8500+slidingLength)
}

func TestSlidingDeadlineCountsFromTheSocket(t *testing.T) {
	p := newSlowPair(t)
	p.cut = true
	p.post(0, 1, 10)
	p.run(3999)
	p.tell(0, &SocketMoved{Ago: 1000})
	p.run(10_000)
	p.expect(1, "expired", 3000+slidingLength, 3000+slidingLength)
}

func TestOtherTrafficDoesNotHideAStalledListener(t *testing.T) {
	p := newSlowPair(t)
	p.stalled = p.names[1].Entity().Join("y")
	p.post(0, 1, 10).To = p.stalled
	p.chat(0, 10_000)
	p.expect(1, "expired", slidingLength, slidingLength+200)
}

func TestAnswerIsAwaitedBehindALargeMessage(t *testing.T) {
	p := newSlowPair(t)
	p.post(0, 1, 10).Answer = slidingLength
	p.post(1, 2, largeMessage)
	p.run(50_000)
	arrived := p.times[2]
	p.expect(2, "delivered", 20_000, 40_000)
	p.expect(1, "no-answer", arrived+slidingLength-1000, arrived+slidingLength)
}

func TestOtherTrafficDoesNotHideALostAnswer(t *testing.T) {
	p := newSlowPair(t)
	p.post(0, 1, 10).Answer = slidingLength
	p.chat(1, 10_000)
	p.expect(1, "no-answer", slidingLength, slidingLength+200)
}

func TestRequestsToTheNodeWaitWhileItsSocketMoves(t *testing.T) {
	name := address.MustParse("hyperty://d/name")
	for request, event := range map[string]Event{
		"lookup":       &MessagePosted{Msg: 1, From: here, To: name, Sliding: true},
		"registration": &EndpointRegistered{Address: name},
		"probe":        &NetworkChanged{},
	} {
		e := bounded(t, func(*Numbers) {})
		e.Step(10, event)
		repeats := func(effects []Effect) int {
			return len(find[*QueryRegistry](effects)) + len(find[*RegisterEndpoint](effects)) +
				len(find[*ConnectStub](effects)) + len(find[*Settle](effects))
		}
		now := Instant(1000)
		for ; now < 40_000; now += 1000 {
			if repeats(e.Step(now, &SocketMoved{})) > 0 {
				t.Fatalf("the %s was given up at %d", request, now)
			}
		}
		repeated := 0
		for end := now + 10_000; now < end; now += 1000 {
			repeated += repeats(e.Step(now, &TimePassed{}))
		}
		if repeated == 0 {
			t.Errorf("the %s was not given up when the socket stood still", request)
		}
	}
}
