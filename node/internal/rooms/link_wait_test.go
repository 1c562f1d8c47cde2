package rooms

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
)

func TestLinkWaitEndsIfNobodyStandsAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 2 * time.Second
		var wait linkWait
		for range 2 {
			start := time.Now()
			for !wait.settled(&mesh.View{Undecided: true, Missing: 1}, timeout) {
				time.Sleep(moveInterval)
			}
			if got, want := time.Since(start), 3*timeout+moveInterval; got != want {
				t.Errorf("it waited for %v, want %v", got, want)
			}
			if !wait.settled(&mesh.View{}, timeout) {
				t.Error("it still waits although the node is gone")
			}
		}
	})
}
