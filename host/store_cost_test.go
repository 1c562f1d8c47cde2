package host_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/server"
)

// storedClient is a runtime with a store, and the peers that it talks to.
type storedClient struct {
	*testing.T
	node     *bubble.Node
	me, peer *host.Runtime
	waiting  []string // addresses that take no message: one has left, one is slow and one is unknown
}

func answerRequests(m *host.Message) {
	if m.WantsReply() {
		m.Reply(1)
	}
}

func newStoredClient(t *testing.T, dir string) *storedClient {
	n := bubble.Start(t, server.Config{})
	c := &storedClient{T: t, node: n}
	c.me = n.Connect(host.Options{Store: dir, Listener: answerRequests})
	c.peer = n.Connect(host.Options{Listener: answerRequests})
	leaver := n.Connect(host.Options{Listener: answerRequests})
	slow := n.Connect(host.Options{})
	c.ask(c.me, c.peer, "")
	c.ask(c.me, leaver, "")
	testbed.Check(t, leaver.Close())
	c.waiting = []string{leaver.Address(), slow.Address(), "hyperty://" + c.me.Domain() + "/unknown"}
	return c
}

func (c *storedClient) ask(from, to *host.Runtime, lane string) {
	_, err := from.Ask(c.Context(), host.Draft{To: to.Address(), Value: 1, Lane: lane})
	testbed.Check(c, err)
}

func (c *storedClient) addToBacklogs(int) {
	for _, to := range c.waiting {
		c.me.Post(host.Draft{To: to, Value: 1, Deadline: time.Hour})
	}
}

func (c *storedClient) expire(int) {
	for _, to := range c.waiting {
		if _, err := c.me.Post(host.Draft{To: to, Value: 1, Deadline: time.Millisecond}).Wait(c.Context()); err == nil {
			c.Fatalf("%s took a message", to)
		}
	}
}

type storedAction func(c *storedClient, i int)

var storedLoads = map[string]storedAction{
	"backlog": (*storedClient).addToBacklogs,
	"lanes":   func(c *storedClient, i int) { c.ask(c.peer, c.me, fmt.Sprint("idle-", i)) },
	"peers":   func(c *storedClient, _ int) { c.ask(c.node.Connect(host.Options{}), c.me, "") },
	"consumers": func(c *storedClient, i int) {
		_, err := c.me.Queue(fmt.Sprint("idle-", i)).Consume(c.Context(), func(*host.Delivered) error { return nil })
		testbed.Check(c, err)
	},
}

var storedOperations = []struct {
	name string
	do   storedAction
}{
	{"send", func(c *storedClient, _ int) { testbed.Check(c, c.me.Send(c.Context(), c.peer.Address(), 1)) }},
	{"receive", func(c *storedClient, _ int) { testbed.Check(c, c.peer.Send(c.Context(), c.me.Address(), 1)) }},
	{"request", func(c *storedClient, _ int) { c.ask(c.me, c.peer, "") }},
	{"reply", func(c *storedClient, _ int) { c.ask(c.peer, c.me, "") }},
	{"open a lane", func(c *storedClient, i int) { c.ask(c.me, c.peer, fmt.Sprint("new-", i)) }},
	{"queue send", func(c *storedClient, _ int) { testbed.Check(c, c.me.Queue("jobs").Send(c.Context(), 1)) }},
	{"add to a backlog", (*storedClient).addToBacklogs},
	{"expire", (*storedClient).expire},
}

// storedCosts returns the bytes that each operation, with its acknowledgements, adds to the store beside a load.
func storedCosts(t *testing.T, load storedAction, size int) (costs []int64) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c := newStoredClient(t, dir)
		stored := func() int64 {
			time.Sleep(50 * time.Millisecond)
			info, err := os.Stat(filepath.Join(dir, "state"))
			testbed.Check(t, err)
			return info.Size()
		}
		for i := range size {
			load(c, i)
		}
		for _, operation := range storedOperations {
			before := stored()
			for i := range 10 {
				operation.do(c, i)
			}
			costs = append(costs, stored()-before)
		}
	})
	return costs
}

func TestAStoreWritesNoMoreAtTenTimesTheSize(t *testing.T) {
	const usual = 10
	for name, load := range storedLoads {
		t.Run(name, func(t *testing.T) {
			small, large := storedCosts(t, load, usual), storedCosts(t, load, 10*usual)
			for i, operation := range storedOperations {
				// A rewritten file would show as a cost of zero or less.
				if large[i] <= 0 || large[i] > small[i]*3/2 {
					t.Errorf("%s: %d bytes, and then %d", operation.name, small[i], large[i])
				}
			}
			t.Log(small, large)
		})
	}
}
