package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/internal/order"
	"github.com/hyroute/hyroute/runtime/resolver"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// restartGrace briefly holds incoming messages for addresses at which the previous run had listeners. A restarted
// program registers its endpoints one by one, and its peers may resend messages before it has finished.
type restartGrace struct {
	*env
	unmarked
	timer // fires at the end of the grace period; started when the first message is held
	inbox *inbox

	expected []address.Address // addresses of the previous run's listeners, sorted
	until    uint64            // end of the grace period
	held     arrivalQueue
	changes  snapshot.List // of expected, which only a restart changes
}

// restarted begins the grace period. It expects the previous run's listeners, and also the listeners that the previous
// run itself expected after an earlier restart.
func (g *restartGrace) restarted(previous *resolver.Resolver) {
	for _, a := range g.expected {
		previous.Listen(a)
	}
	g.timer = timer{id: g.ids.nextObject()}
	g.expected = previous.Listening()
	g.until = g.now + g.numbers.Return
	g.held = arrivalQueue{}
}

// hold queues a message if the grace period is running and a listener for the message is expected. It reports whether
// it queued the message.
func (g *restartGrace) hold(a *arrival) bool {
	if g.now >= g.until || !g.expects(a.To) {
		return false
	}
	g.held.add(a)
	if g.due == 0 {
		g.timers.set(g, g.until)
	}
	return true
}

func (g *restartGrace) expects(to address.Address) bool {
	for ; !to.IsZero(); to = to.Wildcard() {
		low := order.Search(len(g.expected), func(i int) bool { return !g.expected[i].Less(to) })
		if low < len(g.expected) && g.expected[low] == to {
			return true
		}
	}
	return false
}

// retry passes the held messages to the inbox again.
func (g *restartGrace) retry() {
	for _, a := range g.held.take() {
		g.inbox.receive(a)
	}
}

func (g *restartGrace) timeout() { g.retry() }

func (g *restartGrace) dropSession(id uint64) { g.held.dropSession(g.env, id) }

func (g *restartGrace) snapshot(c *snapshot.Codec) {
	snapshotNumbers(c, &g.id, &g.until, &g.due)
	n, _ := c.BeginList(&g.changes, len(g.expected))
	if c.Reading() {
		g.expected = make([]address.Address, n)
	}
	if n > 0 {
		c.Part(1)
	}
	for i := range n {
		c.Address(&g.expected[i])
	}
	c.Cut()
	g.held.snapshot(c)
	if c.Reading() {
		g.timers.set(g, g.due)
	}
}
