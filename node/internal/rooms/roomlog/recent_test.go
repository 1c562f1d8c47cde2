package roomlog

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/destinations"
)

// stalledFollower has been sent nothing.
type stalledFollower struct{}

func (stalledFollower) Wake(string)             {}
func (stalledFollower) Follow(string) bool      { return true }
func (stalledFollower) SentToAll(string) uint64 { return 0 }

func TestATrimmedEntryLeavesTheCache(t *testing.T) {
	for name, event := range map[string]func(*node){
		"in time":                 func(*node) { time.Sleep(2 * recentTime) },
		"when its user is erased": func(n *node) { n.erase(roomwire.LogRequest{User: "bob"}, Eraser{Manages: true}) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := start(t, nil, always(destinations.RoomLog{MaxBytes: 4000, Trim: true})).run()
				n.SetFollowers(stalledFollower{})
				check(t, n.append("chat", 1, 1, "a"))
				a, _, err := n.Read(&roomwire.LogRequest{Do: roomwire.LogRead, Room: "chat"}, unlimited)
				check(t, err)
				first := roomwire.LogPosition{Run: a.Run, Index: a.End}
				check(t, n.appendAs("bob", "chat", 2, 1, "b"))
				for i := range uint64(8) {
					check(t, n.append("chat", 1, 2+i, strings.Repeat("x", 900)))
				}
				getsEntry := func() bool {
					q := roomwire.LogRequest{Do: roomwire.LogRead, Room: "chat", LogPosition: first}
					a, _, err := n.Read(&q, unlimited)
					check(t, err)
					return a.Index == first.Index
				}

				if !getsEntry() {
					t.Fatal("the cache lacks the entry from the start")
				}
				event(n)
				if getsEntry() {
					t.Error("a reader still gets the entry")
				}
			})
		})
	}
}
