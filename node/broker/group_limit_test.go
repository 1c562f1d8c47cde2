package broker

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

// A groupModel drives a queue whose consumers limit groups. Each body is the message's place in its group.
type groupModel struct {
	fixture
	q          *queue
	random     *rand.Rand
	clients    []*client
	sent, done map[string]int // by group and priority
}

func orderOf(m *Message) string { return fmt.Sprint(m.Group, m.Priority()) }

func (w *groupModel) send(group string, priority int) {
	m := textTo(w.q.destination, "")
	m.Group = group
	m.SetPriority(priority)
	m.Body = fmt.Append(nil, w.sent[orderOf(m)], strings.Repeat(".", w.random.IntN(300)))
	w.sent[orderOf(m)]++
	w.must(w.Send(m.To, m))
}

func (w *groupModel) attach() {
	c, err := &client{}, error(nil)
	o := ConsumerOptions{GroupLimit: 1 + w.random.IntN(3), Selector: selecting(w.t, oneOf(w.random, "", "", "1 = 1"))}
	c.Consumer, err = w.q.Consume(c, o)
	w.must(err)
	w.clients = append(w.clients, c)
}

// accept acknowledges a client's first delivery outside a group, and reports whether it had one.
func (w *groupModel) accept(c *client, except string) bool {
	synctest.Wait()
	i := slices.IndexFunc(c.has, func(d *Delivery) bool { return d.Message.Group != except })
	if i < 0 {
		return false
	}
	d := c.has[i]
	c.has = slices.Delete(c.has, i, i+1)
	key := orderOf(d.Message)
	if got := strings.TrimRight(string(d.Message.Body), "."); d.Message.Group != "" && got != fmt.Sprint(w.done[key]) {
		w.t.Fatalf("message %s of %s came in place of %d", got, key, w.done[key])
	}
	w.done[key]++
	d.Accept()
	return true
}

// drain handles all messages outside a group, and checks that none is left.
func (w *groupModel) drain(except string) {
	for progress := true; progress; {
		progress = false
		for _, c := range w.clients {
			c.Grant(5)
			for w.accept(c, except) {
				progress = true
			}
		}
	}
	for key, sent := range w.sent {
		if !strings.HasPrefix(key, except) && w.done[key] != sent {
			w.t.Fatalf("%d of %d messages of %s were delivered", w.done[key], sent, key)
		}
	}
	for _, c := range w.clients {
		c.Consumer.Revoke(1 << 30)
	}
}

func (w *groupModel) step() {
	r, c := w.random, oneOf(w.random, w.clients...)
	switch n := r.IntN(40); {
	case n < 16:
		w.send(oneOf(r, "stuck", "stuck", "a", "a", "b", ""), oneOf(r, 4, 4, 4, 7))
	case n < 24:
		c.Grant(1 + r.IntN(4))
	case n < 32:
		w.accept(c, oneOf(r, "stuck", "stuck", "none"))
	case n == 32:
		c.Close()
		w.clients = slices.DeleteFunc(w.clients, func(other *client) bool { return other == c })
		w.attach()
	case n == 33:
		c.Consumer.Revoke(1 << 30)
		had := c.has
		c.has = nil
		for _, d := range had {
			d.Return(r.IntN(2) == 0)
		}
	case n == 34:
		w.drain("stuck")
	case n == 35:
		w.Sweep()
	case n == 36:
		w.browse()
	case n == 37:
		c.Grant(3)
		c.Consumer.Drain()
	}
	synctest.Wait()
	w.q.checkPages(w.t)
	for _, c := range w.clients {
		for key, g := range c.Consumer.(*consumer).groups {
			if g.held > g.consumer.options.GroupLimit {
				w.t.Fatalf("a consumer holds %d messages of %s", g.held, key)
			}
		}
	}
}

// browse checks that the queue shows and counts every message that no consumer holds.
func (w *groupModel) browse() {
	want := 0
	for key, sent := range w.sent {
		want += sent - w.done[key]
	}
	for _, c := range w.clients {
		c.Consumer.Revoke(1 << 30)
		want -= len(c.has)
	}
	if shown, counted := len(w.q.Browse()), w.Stats().Waiting; shown != want || counted != want {
		w.t.Fatalf("the queue shows %d messages and counts %d, want %d", shown, counted, want)
	}
}

func newGroupModel(t *testing.T, seed uint64, name string, window int) *groupModel {
	w := &groupModel{fixture: newFixture(t, Settings{}), random: rand.New(rand.NewPCG(seed, 48))}
	w.sent, w.done, w.resources().window = map[string]int{}, map[string]int{}, window
	w.must(w.Restore((&journaltest.Log{}).Open(t)))
	w.q = w.queue(name).(*queue)
	w.attach()
	return w
}

// With any window, the other groups are delivered while one is stuck, and each group keeps its order.
func TestDispatchPassesAStuckGroup(t *testing.T) {
	tier.Integration(t)
	for seed := range tier.EachSeed(36) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				name := []string{"jobs", "jobs", "jobs?exclusive=true"}[seed%3]
				w := newGroupModel(t, seed, name, []int{1, 2000, 8000, 1 << 30}[seed%4])
				if seed%3 > 0 {
					w.attach()
				}
				for range 500 {
					w.step()
				}
				w.drain("none")
			})
		})
	}
}

func TestStuckGroupIsPagedOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const window, messages = 32 << 10, 3000
		w := newGroupModel(t, 1, "jobs", window)
		w.clients[0].Grant(100)
		for range messages {
			w.send("stuck", DefaultPriority)
		}
		w.send("a", DefaultPriority)
		w.drain("stuck")
		if resident := w.q.backlog.resident(); resident > window {
			t.Errorf("%d bytes of the stuck group are in memory", resident)
		}
		expiring := textTo(w.q.destination, "")
		expiring.Group, expiring.Expires = "stuck", time.Now().Add(time.Second)
		w.clients[0].Grant(1)
		w.must(w.Send(w.q.destination, expiring))
		time.Sleep(time.Minute)
		w.Sweep()
		w.browse()
		w.drain("none")
	})
}
