package node

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/runtime/address"
)

func TestLoginsGoBeforeUpgradesAsTheNodeCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		caughtUp := make(chan struct{})
		a := newAdmission(func(time.Duration) { <-caughtUp })
		var upgrades, logins atomic.Int64
		upgrade := func(ctx context.Context, rounds int) {
			for range rounds * a.turns {
				go func() {
					admitted := a.awaitUpgrade(ctx)
					if admitted {
						upgrades.Add(1)
					}
				}()
			}
			synctest.Wait()
		}
		impatient, giveUp := context.WithCancel(t.Context())
		upgrade(impatient, 3)
		upgrade(t.Context(), 2)
		giveUp()
		for range 2 * a.turns {
			go func() {
				a.awaitLogin()
				logins.Add(1)
			}()
		}
		for round, want := range [][2]int{{1, 1}, {1, 2}, {2, 2}, {3, 2}} {
			if round > 0 {
				caughtUp <- struct{}{}
			}
			synctest.Wait()
			if int(upgrades.Load()) != want[0]*a.turns || int(logins.Load()) != want[1]*a.turns {
				t.Errorf("round %d: %d upgrades and %d logins, want %v rounds", round, upgrades.Load(), logins.Load(), want)
			}
		}
	})
}

// A client may have one deadline for both steps, and the wait for its upgrade may have used most of it.
func TestPromptLoginDoesNotWaitAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAdmission(time.Sleep)
		began := time.Now()
		var crowd sync.WaitGroup
		for range 10 * a.turns {
			crowd.Go(func() {
				a.awaitUpgrade(t.Context())
				time.Sleep(100 * time.Millisecond)
				sent := time.Now()
				a.awaitLogin()
				if waited := time.Since(sent); waited > 0 {
					t.Errorf("a login waited for %v", waited)
				}
			})
		}
		crowd.Wait()
		if took := time.Since(began); took > 10*longestRound {
			t.Errorf("ten rounds took %v", took)
		}
	})
}

func TestSocketsThatWaitForTheirTokensKeepNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorldOn(t, new(memnet.Network), nil)
		began := time.Now()
		for range min(3*w.node.admission.turns, 1000) {
			w.dial(true)
		}
		w.enter()
		if waited := time.Since(began); waited > 0 {
			t.Errorf("an idle node made a client wait for %v", waited)
		}
	})
}

func TestGraceIsExtendedByTheLagOfTheNodesRuntime(t *testing.T) {
	for delay, want := range map[time.Duration]time.Duration{
		400 * time.Millisecond: 0,
		3 * time.Second:        6 * time.Second,
		50 * time.Second:       lag.MaxExtension,
	} {
		synctest.Test(t, func(t *testing.T) {
			key, err := identity.New()
			check(t, err)
			own := address.MustParse("runtime://" + domain + "/" + key.ID())
			w := newWorldOn(t, new(memnet.Network), func(c *Config) {
				c.Auth = auth.New(nil, auth.Options{Internal: own})
				c.Limits.PingEvery = time.Hour
			})
			service := w.dial(true)
			service.open(key)
			time.Sleep(time.Minute)
			service.quiet() // an idle runtime gets no probe

			client := w.enter()
			client.name(1, service.url)
			client.forward(1, "work")
			service.expectFirstFrame(client, "work")
			probe := service.next()
			since := time.Now()
			const answer = `{"id":%v,"type":"response","from":%q,"to":%q,"body":{"code":404}}`
			client.send(fmt.Sprintf(answer, probe["id"], client.url, probe["from"])) // does not count
			time.Sleep(delay)
			service.send(fmt.Sprintf(answer, probe["id"], probe["to"], probe["from"]))

			time.Sleep(time.Minute)
			if got := w.node.GraceExtension(since); got != want {
				t.Errorf("a lag of %v gives %v, want %v", delay, got, want)
			}
			if got := w.node.GraceExtension(time.Now()); got != 0 {
				t.Errorf("a minute after a lag of %v, there are still %v", delay, got)
			}
		})
	}
}
