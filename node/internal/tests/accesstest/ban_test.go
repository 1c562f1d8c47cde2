package accesstest

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

func TestASubscriberGetsNothingFromTheTimeOfItsBan(t *testing.T) {
	for _, away := range []time.Duration{time.Second, 15 * time.Second, 4 * time.Minute} { // the token lasts for 2
		for concurrency, kind := range map[int]string{1: "with positions", 2: "parked"} {
			t.Run(fmt.Sprint(kind, " after ", away), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { playBan(t, away, concurrency) })
			})
		}
	}
}

func playBan(t *testing.T, away time.Duration, concurrency int) {
	rights := []destinations.Right{{Pattern: "news", Send: true, Consume: true, CreateAddress: true}}
	settings := &destinations.Config{
		Auth:   destinations.Auth{JWT: &destinations.JWT{Secret: secret, MaxAge: 2 * time.Minute}},
		Users:  []destinations.User{{Name: "backend", Rights: rights}, {Name: "ann", Rights: rights}},
		Limits: destinations.Limits{SubscriptionExpiry: 10 * time.Minute},
	}
	node := bubble.Start(t, server.Config{Settings: settings})
	backend := func(context.Context) (string, error) { return tokenOf("backend"), nil }
	news := node.Connect(host.Options{TokenFunc: backend}).Topic("news")
	device := &kiosk{node: node, router: node.StartRouter(), key: must(identity.New()), user: "ann"}
	device.start()
	events := device.runtime.Events(t.Context())
	go func() {
		for event := range events {
			if _, missed := event.(host.Missed); missed {
				device.receive("(missed)")
			}
		}
	}()
	must(device.runtime.Topic("news").Subscribe(t.Context(), func(m *host.Delivered) error {
		device.receive(m.Text())
		return nil
	}, host.ConsumeOptions{Concurrency: concurrency}))
	publish := func(text string, banned ...string) {
		settings.Auth.RevokedUsers = banned
		must(0, node.Reload())
		synctest.Wait()
		must(0, news.Publish(t.Context(), text))
		time.Sleep(time.Second)
	}

	publish("before")
	device.goOffline(false)
	time.Sleep(away)
	publish("during", "ann")
	settings.Auth.RevokedUsers = nil
	must(0, node.Reload())
	device.comeBack("ann", false)
	time.Sleep(catchUp)
	publish("after")
	if got := device.takeReceived(); !slices.Equal(got, []string{"before", "(missed)", "after"}) {
		t.Errorf("got %q", got)
	}
}
