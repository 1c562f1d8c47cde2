package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/frame"
)

func TestConnectionLimitsSpanProtocols(t *testing.T) {
	n, key := start(t, withTokens+"limits: {connections: 3, perUser: {connections: 2}}"), must(identity.New())
	alice := token("alice", nil)
	n.openAs(key, alice)
	second := n.login("mqtt5", "", alice)
	for _, protocol := range []string{"native", "stomp", "mqtt5", "amqp"} {
		contains(t, n.login(protocol, "", alice).answer, "limits.perUser.connections is 2")
	}
	contains(t, n.open(token("bob", nil)).opened, ok)
	contains(t, n.open(token("carol", nil)).opened, "limits.connections is 3")
	contains(t, n.openAs(key, alice).opened, ok) // replaces its own socket
	second.conn.Close()
	eventually(t, "there is room again", func() bool { return n.login("stomp", "", alice).admitted })
}

func TestSubscriptionLimits(t *testing.T) {
	n := start(t, withTokens+"limits: {perConnection: {subscriptions: 2}, perUser: {subscriptions: 3}}")
	first, second := n.open(token("alice", nil)), n.open(token("alice", nil))
	const a, b, c = "comm://localhost/a/changes", "comm://localhost/b/changes", "comm://localhost/c/changes"
	contains(t, first.subscribe(a, b, c), "limits.perConnection.subscriptions")
	contains(t, first.subscribe(a, b), ok)
	contains(t, second.subscribe(a, b), "limits.perUser.subscriptions")
	contains(t, first.ask("close", "mn:/session", fields{}), "4000")
	contains(t, second.subscribe(a, b), ok)
}

func TestRateLimitCoversMessagesAndFrames(t *testing.T) {
	n := start(t, withTokens+"limits: {perUser: {bytesPerSecond: 1}}")
	alice, bob := n.open(token("alice", nil)), n.open(token("bob", nil))
	alice.relay(bob, strings.Repeat("x", 10_000)) // for hours, only messages of one byte pass
	contains(t, alice.ask("update", bob.url, fields{}), "limits.perUser.bytesPerSecond")
	alice.relay(bob, "more")
	contains(t, alice.next(), "limits.perUser.bytesPerSecond")
	contains(t, alice.next(), "\x03\x01\x04more")
	bob.send(fields{"type": "update", "from": bob.url, "to": alice.url})
	contains(t, alice.next(), `"user":"bob"`)
}

func TestEncryptedAcknowledgementsPassARateLimit(t *testing.T) {
	n := start(t, withTokens+"limits: {perUser: {bytesPerSecond: 1}}")
	alice, bob := n.open(token("alice", nil)), n.open(token("bob", nil))
	alice.relay(bob, strings.Repeat("x", 10_000))
	head := must((&frame.Header{Tag: 1}).Append(nil))
	frame.MarkEncrypted(head, true)
	trailer := make([]byte, frame.TagSize+frame.IntroductionSize+frame.NonceSize)
	trailer[len(trailer)-frame.NonceSize+frame.FormOffset] = 1
	alice.relay(bob, string(head)+string(trailer))
	alice.send(fields{"type": "ping", "from": alice.url, "to": "mn:/session"})
	contains(t, alice.next(), `"code":200`) // and no refusal before it
	alice.relay(bob, string(head)+"x"+string(trailer))
	contains(t, alice.next(), "limits.perUser.bytesPerSecond")
}

func TestBudgetBoundsAClientAndCloseReturnsIt(t *testing.T) {
	padding := strings.Repeat("x", 200)
	for route, offer := range map[string]func(s *socket, i int) string{
		"names":         func(s *socket, i int) string { return s.register(fmt.Sprint(padding, i)) },
		"subscriptions": func(s *socket, i int) string { return s.subscribe(fmt.Sprint("comm://localhost/", padding, i)) },
		"allocations": func(s *socket, _ int) string {
			value := fields{"allocationKey": strings.Repeat(padding, 10)}
			return s.ask("create", "domain://msg-node.localhost/address-allocation", fields{"value": value})
		},
	} {
		t.Run(route, func(t *testing.T) {
			n := start(t, "limits: {memory: 1MiB}")
			before := n.services.Budget.Used()
			greedy, answer := n.open(""), ok
			for i := 0; strings.Contains(answer, ok); i++ {
				answer = offer(greedy, i)
			}
			contains(t, answer, "limits.memory")
			other := n.open("")
			contains(t, other.register("other"), ok)
			for _, s := range []*socket{greedy, other} {
				contains(t, s.ask("close", "mn:/session", fields{}), "4000")
			}
			if after := n.services.Budget.Used(); after != before {
				t.Errorf("%d bytes in use after close, %d before", after, before)
			}
		})
	}
}

func TestRelayBacklogIsInTheBudget(t *testing.T) {
	n := start(t, "limits: {memory: 1MiB}")
	memory := n.services.Budget
	sender, stalled := n.open(""), n.open("")
	for content := strings.Repeat("x", 30_000); n.node.Stats().RefusedFrames == 0; {
		sender.relay(stalled, content)
	}
	contains(t, sender.next(), "limits.memory")
	if used := memory.UsedBy(budget.Buffers); used > memory.Limit() {
		t.Errorf("%d bytes of buffers", used)
	}
	sender.conn.CloseNow()
	stalled.conn.CloseNow()
	eventually(t, "buffers and handles are returned", func() bool {
		return memory.UsedBy(budget.Buffers) == 0 && memory.UsedBy(budget.Subscriptions) == 0
	})
}

func TestListOfAUsersEntriesIsBounded(t *testing.T) {
	const user = "user://localhost/crowd"
	s := start(t, "limits: {relayBuffer: 64KiB, sendBuffer: 128KiB}").open("")
	for i := range 50 {
		value := fields{"url": fmt.Sprint("hyperty://localhost/", i), "runtime": s.url, "user": user}
		value["note"] = strings.Repeat("x", 3000)
		contains(t, s.ask("create", registry, fields{"value": value}), ok)
	}
	contains(t, s.ask("read", registry, fields{"resource": user}), "limits.sendBuffer")
}
