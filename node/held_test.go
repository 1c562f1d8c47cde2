package node

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/node/budget"
)

const sleeper = "hyperty://" + domain + "/sleeper"

type idleWaker struct{}

func (idleWaker) Serves(name string) bool { return name == "sleeper" }
func (idleWaker) Wake(string)             {}

func withSleeper(t *testing.T, test func(t *testing.T, w *world)) {
	synctest.Test(t, func(t *testing.T) {
		test(t, newWorldOn(t, new(memnet.Network), func(c *Config) {
			c.Waker = idleWaker{}
			c.Budget = budget.New(16 << 20)
		}))
	})
}

func (u *user) sendNumber(to string, n int, padding string) {
	const format = `{"id":%d,"type":"update","from":%q,"to":%q,"body":{"n":%[1]d,"padding":%[4]q}}`
	u.send(fmt.Sprintf(format, n, u.url, to, padding))
}

func (u *user) registerSleeper() {
	const format = `{"id":1,"type":"create","from":%q,"to":"domain://registry.%s",` +
		`"body":{"value":{"url":%q,"runtime":%[1]q}}}`
	u.send(fmt.Sprintf(format, u.url, domain, sleeper))
}

// expectNumbers reads the messages 1 to count, and skips responses.
func (u *user) expectNumbers(count int) {
	u.t.Helper()
	for want := 1; want <= count; {
		m := u.next()
		if m["type"] == "response" {
			continue
		}
		if got := m["body"].(fields)["n"]; fmt.Sprint(got) != fmt.Sprint(want) {
			u.t.Fatalf("got message %v, want %d", got, want)
		}
		want++
	}
}

func TestMessagesToASleeperWaitAloneAndTogether(t *testing.T) {
	withSleeper(t, func(t *testing.T, w *world) {
		ann, bob := w.enter(), w.enter()
		start := time.Now()
		for n := range 5 {
			ann.sendNumber(sleeper, n+1, "")
		}
		ann.sendNumber(bob.url, 1, "")
		bob.expectNumbers(1)
		if took := time.Since(start); took != 0 {
			t.Errorf("the message to a runtime that is online took %v", took)
		}
		for range 5 {
			ann.expectCode(ann.next(), 404)
		}
		if took := time.Since(start); took != wakeTimeout {
			t.Errorf("the refusals took %v", took)
		}
	})
}

func TestHeldMessagesAreBoundedAndKeepTheirOrder(t *testing.T) {
	withSleeper(t, func(t *testing.T, w *world) {
		const count = 100
		ann, worker := w.enter(), w.enter()
		go func() {
			for n := range count {
				ann.sendNumber(sleeper, n+1, strings.Repeat("x", 20<<10))
			}
		}()
		time.Sleep(time.Second)
		if held := w.node.config.Budget.UsedBy(budget.Buffers); held < 1<<20 || held > 1<<20+256<<10 {
			t.Errorf("%d bytes are held, want about a sixteenth of the budget", held)
		}
		worker.registerSleeper()
		worker.expectNumbers(count)
	})
}
