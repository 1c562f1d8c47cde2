package crowdtest

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/server"
	"github.com/hyroute/hyroute/runtime/frame"
)

// A backend can free only the sessions of clients whose departure it learns of, and that needs a handle for each.
func TestABackendLearnsOfDeparturesAmongThousandsOfClients(t *testing.T) {
	tier.Integration(t)
	const leaving = 100
	synctest.Test(t, func(t *testing.T) {
		node := bubble.Start(t, server.Config{})
		backend := node.Connect(host.Options{Name: "backend", Listener: func(m *host.Message) { m.Reply(m.Text()) }})
		ask := func(client *host.Runtime) {
			_, err := client.Request(t.Context(), backend.Address(), "question")
			testbed.Check(t, err)
		}
		clients := make([]*host.Runtime, frame.MaxHandle+leaving)
		for i := range clients {
			clients[i] = node.Connect(host.Options{})
			ask(clients[i])
		}
		ask(clients[len(clients)-1]) // its handles are above frame.MaxHandle in both directions

		var mu sync.Mutex
		departed := 0
		go func() {
			for event := range backend.Events(t.Context()) {
				if e, ok := event.(host.PresenceChanged); ok && e.Status == "disconnected" {
					mu.Lock()
					departed++
					mu.Unlock()
				}
			}
		}()
		synctest.Wait()
		for _, client := range clients[:leaving] {
			testbed.Check(t, client.Close())
		}
		time.Sleep(time.Second)
		mu.Lock()
		defer mu.Unlock()
		if departed != leaving {
			t.Errorf("the backend has learned of %d of %d departures", departed, leaving)
		}
	})
}
