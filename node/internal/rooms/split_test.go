package rooms_test

import (
	"testing"
	"testing/synctest"
	"time"
)

// splitRoom has all others lose contact with the second node, so that the owner takes it for dead and assigns its rooms
// again. The two members follow, and the second node still lists them.
func (c *virtualCluster) splitRoom() {
	owner, other, third := c.nodes[0], c.nodes[1], c.nodes[2]
	other.link.cut.Store(true)
	other.runtime.moveTo(nil)
	c.notifyAll()
	eventually(c.t, "the members have moved", func() bool { return owner.stats().Members+third.stats().Members == 2 })
	if listed := other.stats().Members; listed != 2 {
		c.t.Fatalf("the second node lists %d members, so the room is not split", listed)
	}
}

// endSplit makes the second node the owner, as happens when the first one stands aside.
func (c *virtualCluster) endSplit() {
	owner, other := c.nodes[0], c.nodes[1]
	c.removeNode(owner)
	other.link.cut.Store(false)
	other.runtime.moveTo(c.site)
	other.runtime.NetworkChanged()
	c.elect()
}

func TestMembersReturnToAServiceThatStillListsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtualCluster(t, 3)
		a, b := c.pairAwayFromTheOwner()
		c.splitRoom()
		c.endSplit()
		start := time.Now()
		a.until("gap")
		b.until("gap")
		wantElapsed(t, "the members were back", start, 0, 2*time.Second)
		check(t, b.SetState(b.ctx, "back"))
		a.until("state back")
		a.say("again")
		b.until("a: again")
	})
}
