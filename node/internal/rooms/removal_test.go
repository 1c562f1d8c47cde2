package rooms_test

import (
	"testing"
	"testing/synctest"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/roomwire"
)

// expectRemoval waits for the end of the membership, before which no message may arrive.
func (m *member) expectRemoval() {
	m.t.Helper()
	for e := range m.Events(m.ctx) {
		if _, ok := e.(*host.RoomMessage); ok {
			m.t.Errorf("the removed member got %q", describe(e))
		}
	}
	wantError(m.t, m.Err(), host.Refused, "removed")
	wantError(m.t, m.Broadcast(m.ctx, "late"), host.Refused, "removed")
}

// managed returns a manager and two other members.
func (s *site) managed(directLimit int) (a, b, c *member) {
	a = s.join("a", directLimit, as("alice", writer, remover))
	b, c = s.join("b", directLimit, as("bob", writer)), s.join("c", directLimit, as("carol", writer))
	a.expect("join b", "join c")
	b.expect("join c")
	return a, b, c
}

func TestRemoval(t *testing.T) {
	onBothRoutes(t, func(t *testing.T, directLimit int) {
		s := startSite(t, longGrace, withTokens)
		a, b, c := s.managed(directLimit)
		wantError(t, b.Remove(s.ctx, c.Self().ID), host.Refused, "forbidden")
		wantError(t, a.Remove(s.ctx, a.Self().ID), host.NotFound, "")
		wantError(t, a.Remove(s.ctx, "carol"), host.NotFound, "")
		elsewhere := must(c.client.Join(s.ctx, "board", host.JoinOptions{}))
		check(t, a.Remove(s.ctx, elsewhere.Self().ID))

		check(t, a.Remove(s.ctx, c.Self().Address))
		a.say("secret")
		b.until("removed c") // a direct message can overtake the node's event
		c.expectRemoval()
		check(t, elsewhere.SetState(s.ctx, "a manager of one room has no power in another"))
		check(t, c.client.tryJoin(roomName)) // only its permissions can keep a user out
	})
}

func TestRemovedMemberThatIgnoresTheNoticeIsCutOff(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, withTokens)
	login, rawLogin := as("bob", writer), as("eve", writer)
	login.Loopback, rawLogin.Loopback = true, true
	a, b, raw := s.join("a", 16, as("alice", observer, remover)), s.join("b", 16, login), s.rawMember(rawLogin)
	raw.join(roomName)
	target := raw.numbers[b.Self().ID]
	for path := host.Relay; path != host.Direct; {
		_, path = raw.ask(b.Self().ID, (&roomwire.Packet{Sender: raw.numbers[raw.id], Target: target}).Encode())
	}
	raw.ask(b.Self().ID, raw.packet(target, 0, "before"))
	check(t, a.Remove(s.ctx, raw.id))
	b.expect("join ", ": before", "removed ")
	for to, number := range map[string]uint64{b.Self().ID: target, service: 0} {
		if answer, _ := raw.ask(to, raw.packet(number, 0, "after")); answer.Reason != roomwire.NotMember {
			t.Errorf("%s answered %+v", to, answer)
		}
	}
	if got := raw.join(roomName); got != roomwire.ReasonRemoved {
		t.Errorf("joining again gave %q", got)
	}
}

func TestMemberThatIsRemovedWhileAwayDoesNotReturn(t *testing.T) {
	for _, when := range []string{"in its grace period", "when lost", "before a restart", "after a restart"} {
		t.Run(when, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startBubbleSite(t, withTokens)
				a, b, c := s.managed(16)
				restart := func() {
					s.stop()
					s.start()
					check(t, a.SetState(s.ctx, "a"))
				}
				c.client.moveTo(nil)
				switch when {
				case "when lost":
					a.expect("lost c")
				case "after a restart":
					restart()
				}
				check(t, a.Remove(s.ctx, c.Self().ID))
				b.awaitMembers("a", "b")
				if when == "before a restart" {
					restart()
				}
				a.say("secret")
				c.client.moveTo(s)
				c.expectRemoval()
				b.until("a: secret")
			})
		})
	}
}
