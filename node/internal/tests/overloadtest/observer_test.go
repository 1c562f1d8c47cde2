package overloadtest

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
)

// An observer collects the node's reports that a client has gone.
type observer struct {
	mu      sync.Mutex
	reports []error
}

// observeEvents listens for the departures of users and members.
func (o *observer) observeEvents(t *testing.T, backend *host.Runtime) {
	_, err := backend.Topic("$SYS.events.#").Subscribe(t.Context(), func(m *host.Delivered) error {
		var event struct{ Type string }
		err := m.JSON(&event)
		if event.Type == "user.offline" || event.Type == "member.left" {
			o.report(m.Text())
		}
		return err
	})
	testbed.Check(t, err)
}

func (o *observer) report(what string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.reports = append(o.reports, fmt.Errorf("%s %s", time.Now().Format("04:05.0"), what))
}

// take returns the reports since the last call.
func (o *observer) take() []error {
	o.mu.Lock()
	defer o.mu.Unlock()
	reports := o.reports
	o.reports = nil
	return reports
}

func TestNoObserverReportsAClientThatThePauseHasDelayed(t *testing.T) {
	for _, length := range []time.Duration{8 * time.Second, 20 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s := startSite(t, story{tokens: true, speed: 1 << 24, firstLogins: make([]loginFault, 1)})
			var o observer
			o.observeEvents(t, s.neighbour)
			user, err := s.connectClient(0)
			testbed.Check(t, err)
			defer user.Close()
			_, err = user.Join(t.Context(), "lobby", host.JoinOptions{})
			testbed.Check(t, err)
			testbed.Check(t, user.Ready(t.Context()))
			o.observeName(t, s.neighbour, user.Address())
			time.Sleep(time.Minute)

			s.strike(fault{kind: offline, length: 600 * time.Millisecond, victims: []int{0}})
			time.Sleep(400 * time.Millisecond)
			s.pause(length)
			time.Sleep(2 * time.Minute)
			require(t, "no observer reports a client that returns in time", errors.Join(o.take()...))

			s.strike(fault{kind: offline, length: time.Minute, victims: []int{0}})
			time.Sleep(30 * time.Second)
			if reports := o.take(); len(reports) != 3 {
				t.Errorf("a real absence is reported for the user, the member and the name; got %v", reports)
			}
		})
	}
}

// observeName listens for the registry's notice that a name is disconnected.
func (o *observer) observeName(t *testing.T, backend *host.Runtime, name string) {
	_, err := backend.Register(name+"/registration", func(m *host.Message) {
		if m.Text() == "disconnected" {
			o.report(name + " is disconnected")
		}
	})
	testbed.Check(t, err)
}
