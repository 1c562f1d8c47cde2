package session

import (
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/runtime/frame"
)

// Each of these events changes a peer that Flush does not visit. pair.run checks the records.
func TestRecordsHaveChangesThatNeedNoFlush(t *testing.T) {
	const otherRelay = 77
	for name, event := range map[string]func(p *pair, s *Table){
		"a parallel channel": func(p *pair, s *Table) {
			p.channel()
			s.ChannelParallel(channelStub, true, true)
		},
		"an unreadable frame from another relay": func(p *pair, s *Table) {
			s.HandleNamed(otherRelay, 1, p.urls[1])
			p.run(0)
			s.FrameReceived(otherRelay, 1, 1, nil, 0)
		},
		"postponed checks": func(p *pair, s *Table) {
			s.RelayOpened(relayStub)
			s.PostponeChecks(relayStub, 1000)
			p.run(0)
			s.PostponeChecks(relayStub, 5000)
		},
		"a window that another peer takes back": func(p *pair, s *Table) {
			first := s.peers.byURL[p.urls[1]].sessions[0]
			s.windows[sending].demand(&s.env, first, 2*s.numbers.Window)
			s.work.touchSession(first)
			p.run(0)
			p.until(p.now + 2*growthIdle)
			s.Advance(p.now)
			other := s.admission.session(s.peer(numberedRuntime(t, 1), relayStub), first.key)
			s.windows[sending].demand(&s.env, other, 2*s.numbers.Window)
		},
		"a sweep that drops an expired message": func(p *pair, s *Table) {
			p.dead[relayStub] = true
			p.post(0, 2, 10)
			s.Notice(relayStub, s.relays.findOrAdd(relayStub).out[p.urls[1]], frame.NoticeNoRuntime)
			p.run(0)
			p.until(p.now + 10*60_000)
			for range 3 {
				p.run(0)
				p.now += longestGap
				s.Advance(p.now)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			p.recorders[0] = recorder{table: p.sides[0], eachStep: true}
			p.post(0, 1, 10)
			for lane := range uint64(5) { // so that each session has its own part
				p.postOn(fmt.Sprint(lane), 0, 10+lane, 10)
			}
			p.until(p.now + 10_000)
			p.sides[0].Advance(p.now)
			event(p, p.sides[0])
			p.run(0)
		})
	}
}
