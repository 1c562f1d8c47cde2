package rooms_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/host"
)

const shared = "only members know this"

func (s *site) joinWith(name, secret string, directLimit int) (*member, error) {
	c := s.connect(host.Options{Name: name})
	room, err := c.Join(s.ctx, roomName, host.JoinOptions{State: name, DirectLimit: &directLimit, Secret: secret})
	return &member{room, c, s.t, s.ctx, name}, err
}

func TestRoomWithASecret(t *testing.T) {
	onBothRoutes(t, func(t *testing.T, directLimit int) {
		s := startSite(t, longGrace, "")
		a, b := must(s.joinWith("a", shared, directLimit)), must(s.joinWith("b", shared, directLimit))
		for name, wrong := range map[string]string{"wrong": shared + "?", "none": ""} {
			_, err := s.joinWith(name, wrong, directLimit)
			wantError(t, err, host.Refused, "wrong-secret")
		}
		a.expect("join b")

		large := bytes.Repeat([]byte("x"), 1<<20)
		b.say(large)
		if got := a.event().(*host.RoomMessage).Bytes(); !bytes.Equal(got, large) {
			t.Errorf("got %d bytes", len(got))
		}
		check(t, b.SetState(s.ctx, strings.Repeat("s", 4094)))
		if got := a.event().(*host.MemberChanged).Member.State; len(got) != 4096 {
			t.Errorf("got a state of %d bytes", len(got))
		}
		check(t, a.Send(s.ctx, b.Self().ID, "one"))
		a.say(host.Latest{Key: "k", Value: "two"}, "three")
		check(t, a.Leave(s.ctx))
		b.expect("a: one", "a: two", "a: three", "left a")
	})
}

func TestFirstMemberAfterARestartCannotLockOthersOut(t *testing.T) {
	onBothRoutes(t, inBubble(func(t *testing.T, directLimit int) {
		s, restarted := startBubbleSite(t, ""), startBubbleSite(t, "")
		a := must(s.joinWith("a", shared, directLimit))
		stranger := must(restarted.joinWith("stranger", "", directLimit))
		a.client.moveTo(restarted)
		check(t, a.SetState(s.ctx, "a"))
		var b *member
		eventually(t, "a is back", func() bool {
			joined, err := restarted.joinWith("", shared, directLimit)
			b = joined
			return err == nil
		})
		eventually(t, "a lists b", func() bool { return len(a.Others()) > 0 })
		stranger.say("plain")
		a.say("private")
		b.expect("a: private")
		if len(a.Others()) != 1 || len(b.Others()) != 1 || len(stranger.Others()) != 0 {
			t.Errorf("the lists are %v, %v and %v", a.Others(), b.Others(), stranger.Others())
		}
	}))
}

func TestTheSecretOfTheLogIsNeverLockedOut(t *testing.T) {
	s := startSite(t, longGrace, "")
	author := must(s.joinWith("author", shared, 0))
	check(t, must(author.OpenLog(s.ctx, host.RoomLogOptions{Live: true})).Append(s.ctx, "text"))
	check(t, author.Leave(s.ctx))

	must(s.joinWith("visitor", "the secret of last year", 0))
	_, err := s.joinWith("stranger", "neither of these two secrets", 0)
	wantError(t, err, host.Refused, "wrong-secret")
	reader := must(s.joinWith("reader", shared, 0))
	s.expectLog(must(reader.OpenLog(s.ctx, host.RoomLogOptions{Live: true})), "entry text;current;")
}
