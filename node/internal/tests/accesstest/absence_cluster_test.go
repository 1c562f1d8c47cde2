package accesstest

import (
	"slices"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/destinations"
)

// The device vanishes at one node, and returns to the next as another user. Its peer is at the third.
func TestAReturnToAnotherNodeAsAnotherUser(t *testing.T) {
	tier.Integration(t)
	s, ctx := newCluster(t), t.Context()
	for _, name := range append(deviceUsers, "backend") {
		all := destinations.Right{Pattern: "#", Send: true, Consume: true, CreateAddress: true}
		s.settings.Users = append(s.settings.Users, destinations.User{Name: name, Rights: []destinations.Right{all}})
	}
	s.start()
	backend := must(host.Connect(ctx, s.nodes[2].URL(), host.Options{Token: tokenOf("backend"), NoDirect: true}))
	defer backend.Close()
	d := &kiosk{router: testbed.StartRouter(t, s.nodes[0].URL()), key: must(identity.New()), user: "ann"}
	options := host.Options{Key: d.key, TokenFunc: d.token, NoDirect: true, Domain: "localhost"}
	d.runtime = must(host.Connect(ctx, d.router.URL, options))
	defer d.runtime.Close()
	d.subscribe(ctx)
	d.runtime.Listen(func(m *host.Message) { d.receive(m.Text()) })
	var received []string
	awaitTopic := func(id string) {
		testbed.Eventually(t, "the device gets "+id, func() bool {
			must(0, backend.Topic("news").Publish(ctx, id))
			received = append(received, d.takeReceived()...)
			return slices.Contains(received, id)
		})
	}
	must(0, backend.Send(ctx, d.runtime.Address(), "first"))
	awaitTopic("before")

	d.goOffline(true)
	must(0, backend.Topic("news").Publish(ctx, "for ann"))
	pending := backend.Post(host.Draft{To: d.runtime.Address(), Value: "for ann"})
	d.router.PointAt(s.nodes[1].URL())
	d.runtime.Close() // a runtime takes no token of another user
	d.comeBack("bob", false)
	d.runtime = must(host.Connect(ctx, d.router.URL, options))
	defer d.runtime.Close()
	d.unsubscribe = nil
	d.runtime.Listen(func(m *host.Message) { d.receive(m.Text()) })
	d.subscribe(ctx)
	_, err := pending.Wait(ctx)
	awaitTopic("after")
	if err == nil || slices.Contains(received, "for ann") {
		t.Errorf("bob received %v, and the peer's outcome is %v", slices.Compact(received), err)
	}
}
