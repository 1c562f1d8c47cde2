package rooms_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// overhear has a send a text, and returns what b has read from its connection meanwhile.
func overhear(a, b *member, text string) string {
	wire := new(testbed.Buffer)
	b.client.wire.Store(wire)
	defer b.client.wire.Store(nil)
	a.say(text)
	b.until(fmt.Sprintf("%s: %.8s", a.name, text))
	return wire.String()
}

// awaitSocketFeed waits until a message of a reaches b in a FEED envelope, and returns that envelope.
func awaitSocketFeed(a, b *member, text string) (envelope string) {
	const smallBinaryMessage, maxSize = 0x82, 125
	eventually(a.t, b.name+" gets its feed on the socket", func() bool {
		wire := overhear(a, b, text)
		if len(wire) < 3 || wire[0] != smallBinaryMessage || wire[1] > maxSize || len(wire) != 2+int(wire[1]) {
			return false
		}
		envelope = wire[2:]
		return feedwire.Is([]byte(envelope))
	})
	return envelope
}

func TestFeedsOnTheSocketAreEncryptedUnlessThatIsOff(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, "")
	a := s.join("a", 0, host.Options{})
	for _, mode := range []host.Encryption{host.EncryptionPrefer, host.EncryptionRequire, host.EncryptionOff} {
		b := s.join(string(mode), 0, host.Options{Encryption: mode})
		readable := strings.Contains(awaitSocketFeed(a, b, "in confidence"), "in confidence")
		if readable != (mode == host.EncryptionOff) {
			t.Errorf("with encryption %s, the message is readable: %v", mode, readable)
		}
		check(t, b.Leave(s.ctx))
	}
}

func TestFeedReturnsToTheSocketAfterAReconnectARestartAndALargeMessage(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, "")
	a, b, _ := s.trio(0)
	awaitSocketFeed(a, b, "first")
	b.client.moveTo(s)
	awaitSocketFeed(a, b, "second")
	s.stop()
	s.start()
	awaitSocketFeed(a, b, "third")
	a.say("before", "too large"+strings.Repeat(" ", 100<<10), "after")
	b.expect("a: before", "a: too larg", "a: after")
	awaitSocketFeed(a, b, "fourth")
}

func TestAMemberGetsWhatItMissedRightAfterItsReconnect(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const delay = 300 * time.Millisecond
		s := startBubbleSite(t, "")
		a := s.join("a", 0, host.Options{})
		router := testbed.StartRouterOn(t, s.network, s.url())
		router.Up.SetShape(testbed.Shape{Delay: delay})
		router.Down.SetShape(testbed.Shape{Delay: delay})
		runtime := must(host.Connect(s.ctx, router.URL, host.Options{NoDirect: true, Dial: s.network.Dial}))
		t.Cleanup(func() { runtime.Close() })
		room := must(runtime.Join(s.ctx, roomName, host.JoinOptions{State: "b", DirectLimit: new(0)}))
		b := &member{Room: room, t: t, ctx: s.ctx, name: "b"}
		a.expect("join b")
		time.Sleep(5 * time.Second) // the feed moves to the socket

		router.Cut()
		for i := range 8 {
			time.Sleep(50 * time.Millisecond)
			a.say(i)
		}
		for e := range runtime.Events(s.ctx) {
			if node, ok := e.(host.NodeChanged); ok && node.Status == "live" && node.Resumed {
				break
			}
		}
		back := time.Now()
		b.until("a: 7")
		wantElapsed(t, "the last missed message came", back, 0, delay)
	})
}

// hasSessionFrames reports whether some WebSocket messages include a binary one that is not a FEED envelope.
func hasSessionFrames(wire string) bool {
	const smallBinaryMessage, maxSize = 0x82, 125
	for wire != "" {
		end := 2 + int(wire[1])
		if wire[1] > maxSize || wire[0] == smallBinaryMessage && !feedwire.Is([]byte(wire[2:end])) {
			return true
		}
		wire = wire[end:]
	}
	return false
}

func TestPacketsOnTheSocketReplacePollsAndProbes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b, _ := startBubbleSite(t, "").trio(0)
		chat := func(seconds int) {
			for range seconds {
				a.say("hello")
				b.expect("a: hello")
				time.Sleep(time.Second)
			}
		}
		chat(5)
		wire := new(testbed.Buffer)
		b.client.wire.Store(wire)
		chat(60)
		if hasSessionFrames(wire.String()) {
			t.Error("the session was used while packets came on the socket")
		}
		time.Sleep(3 * time.Second)
		if !hasSessionFrames(wire.String()) {
			t.Error("the member did not poll after the last packet")
		}
	})
}

func TestMembersChangeBetweenSocketAndSessionUnderTraffic(t *testing.T) {
	t.Parallel()
	s := startSite(t, longGrace, "")
	a, b, c := s.trio(0)
	check(t, c.client.SetPolicy(s.ctx, allowsAll))
	underTraffic([]*member{a, b, c}, func() {
		for range 10 {
			for _, policy := range []string{allowsAll, ""} {
				check(t, b.client.SetPolicy(s.ctx, policy))
				check(t, b.SetState(s.ctx, "b")) // tells the node
			}
		}
	})
}

func TestANewPolicyAppliesToTheFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startBubbleSite(t, "")
		a, b, c := s.trio(0)
		awaitSocketFeed(a, b, "allowed")
		fromService := `{"attribute": "source", "operator": "equals", "params": "` + service + `"}`
		rule := `{"decision": false, "condition": ` + fromService + `}`
		check(t, b.client.SetPolicy(s.ctx, `{"message": {"rules": [`+rule+`]}}`))
		a.say("refused")
		c.until("lost b")
		synctest.Wait() // b can be lost while the message is still on its way, which must end under the policy
		check(t, b.client.SetPolicy(s.ctx, ""))
		b.expect("gap")
	})
}

func TestMembersAtEveryNodeGetTheirFeedsOnTheSocket(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startCluster(t, 2, noFailures, "")
	a := c.sites[0].join("a", 0, host.Options{})
	for i, s := range c.sites {
		b := s.join(fmt.Sprint("b", i), 0, host.Options{})
		awaitSocketFeed(a, b, "hello")
		// More than any window, so the reports must come back as well.
		for n := range 300 {
			a.say(fmt.Sprintf("%08d%s", n, strings.Repeat(" ", 10<<10)))
			b.expect(fmt.Sprintf("a: %08d", n))
		}
		awaitSocketFeed(a, b, "still")
		check(t, b.Leave(s.ctx))
	}
}
