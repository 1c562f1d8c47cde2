package rooms_test

import (
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/budget"
)

func TestNewRunThatJoinsNothingEndsWhatTheOldOneHeld(t *testing.T) {
	withBubbleNode(t, func(t *testing.T, n *bubble.Node) {
		held := func() int64 {
			time.Sleep(5 * time.Second)
			memory := n.Services().Budget
			return memory.UsedBy(budget.Buffers) + memory.IdleState()
		}
		witness := must(n.Connect(host.Options{}).Join(t.Context(), roomName, host.JoinOptions{}))
		o := host.Options{Key: must(identity.New())}
		old, router := n.ConnectRouted(o)
		room := must(old.Join(t.Context(), roomName, host.JoinOptions{}))
		log := must(room.OpenLog(t.Context(), host.RoomLogOptions{Live: true}))
		withoutFollowers := held()
		for range 20 {
			go func() {
				for range log.Read(t.Context(), host.RoomLogReadOptions{}) {
				}
			}()
		}
		withFollowers := held()

		router.PointAt("ws://127.0.0.1:1/ws")
		router.Forget()
		n.Connect(o)
		after := held()
		if withFollowers <= withoutFollowers || after > withoutFollowers {
			t.Errorf("the node held %d bytes, then %d with followers, then %d", withoutFollowers, withFollowers, after)
		}
		if others := witness.Others(); len(others) > 0 {
			t.Errorf("the room still has %v", others)
		}
	})
}
